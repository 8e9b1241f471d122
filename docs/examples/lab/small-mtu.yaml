# yaml-language-server: $schema=../../lab-scenario.schema.json
# The path between two clouds has an MTU of 1,400 bytes and drops ICMP errors: a PMTU black hole.
# Small pings still work, so nothing is lost during the fault. The path check after it sends full-size packets,
# and passes once the agents have found the limit and lowered their routes. That takes some seconds.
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
kg: [--encapsulate=never]
ends: [pods]

faults:
  - fault: mtu
    host: south-1
    bytes: 1400
    answer: false
    for: forever
    settle: 2s
    expect: { maxLost: 0 }
