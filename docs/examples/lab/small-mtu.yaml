# yaml-language-server: $schema=../../lab-scenario.schema.json
# The path between two clouds has an MTU of 1,400 bytes and drops ICMP errors: a PMTU black hole.
# WireGuard adds up to 80 bytes, so a mesh MTU of 1,320 fits. Remove --mtu to see the default of 1,420
# fail with wireguard-go: small pings still work, but the path check after the fault sends full-size packets.
name: small path MTU
places:
  - name: north
    lan: 10.1.0.0/24
    hosts:
      - { name: north-1, public: 203.0.113.11 }
  - name: south
    lan: 10.2.0.0/24
    hosts:
      - { name: south-1, public: 203.0.113.21 }
kg: [--encapsulate=never, --mtu=1320]
ends: [pods]

faults:
  - fault: mtu
    host: south-1
    bytes: 1400
    answer: false
    for: forever
    settle: 2s
    expect: { maxLost: 0 }
