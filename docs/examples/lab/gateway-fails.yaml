# yaml-language-server: $schema=../../lab-scenario.schema.json
# Each location has a standby gateway. The streams run between pods on other nodes than the one that fails.
name: gateway fails
ends: [pods]
places:
  - name: north
    lan: 10.1.0.0/24
    hosts:
      - { name: north-1, public: 203.0.113.11 }
      - { name: north-2, public: 203.0.113.12 }
      - { name: north-3, public: 203.0.113.13 }
  - name: south
    lan: 10.2.0.0/24
    hosts:
      - { name: south-1, public: 203.0.113.21 }
      - { name: south-2, public: 203.0.113.22 }

faults:
  # The kernel keeps forwarding while the agent hangs, so nothing happens.
  - fault: pause
    host: north-1
    for: 5s
    settle: 1s
    streams: ["pod-south-2 -> pod-north-3"]
    expect: { maxLost: 0 }
  # The node stays Ready and keeps checking in, but forwards nothing.
  - fault: drop-forwarding
    host: north-1
    for: 10s
    settle: 1s
    streams: ["pod-south-2 -> pod-north-3"]
    expect: { minLost: 1, maxOutage: 8s }
  - fault: power-off
    host: south-1
    for: 10s
    streams: ["pod-north-3 -> pod-south-2"]
    expect: { minLost: 1, maxOutage: 8s }

expect:
  eachFault: { keepsConnection: true }
  problems: []
