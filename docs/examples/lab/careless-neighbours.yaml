# yaml-language-server: $schema=../../lab-scenario.schema.json
# Other software interferes with a host: it flushes the firewall, deletes the WireGuard link, kills
# wireguard-go and adds a conflicting route. The mesh recovers each time, and nothing leaves unencrypted.
# Recovery takes a second or two, or longer if a handshake is lost: WireGuard retries after 5 s.
name: careless neighbours
wireguard: userspace
places:
  - name: north
    lan: 10.1.0.0/24
    hosts:
      - { name: north-1, public: 203.0.113.11 }
  - name: south
    lan: 10.2.0.0/24
    hosts:
      - { name: south-1, public: 203.0.113.21 }

faults:
  - fault: flush-firewall
    host: north-1
    settle: 3s
    expect: { maxOutage: 2s }
  - fault: delete-link
    host: north-1
    expect: { minLost: 1, maxOutage: 7s }
  - fault: kill
    host: north-1
    process: wireguard-go
    for: 5s
    expect: { minLost: 1, maxOutage: 12s }
  # The same destination as one of kg's routes. Its metric is higher, so it must not take effect.
  - fault: foreign-route
    host: north-1
    route: 10.244.2.0/24 dev eth0 metric 500
    for: 3s
    settle: 2s

expect:
  problems: []
