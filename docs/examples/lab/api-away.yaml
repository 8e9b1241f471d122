# yaml-language-server: $schema=../../lab-scenario.schema.json
# The API server is unavailable twice: first it is frozen, then its packets are dropped. The mesh loses
# no traffic. Afterwards another node is made leader, and traffic moves to it.
name: API server outage
places:
  - name: north
    lan: 10.1.0.0/24
    hosts:
      - { name: north-1, public: 203.0.113.11 }
      - { name: north-2, public: 203.0.113.12 }
  - name: south
    lan: 10.2.0.0/24
    hosts:
      - { name: south-1, public: 203.0.113.21 }

faults:
  - fault: api-away
    how: frozen
    for: 10s
    settle: 3s
    expect: { maxLost: 0 }
  - fault: api-away
    how: dropped
    for: 10s
    settle: 3s
    expect: { maxLost: 0 }
  - fault: annotate-node
    host: north-2
    annotations: { kilo.squat.ai/leader: "true" }
    for: forever
    streams: ["pod-south-1 -> pod-north-1", "pod-north-2 -> pod-south-1"]
    settle: 5s
    expect: { maxOutage: 2s }

expect:
  hosts:
    north-1: { wireguardPeers: 0 }
    north-2: { wireguardPeers: 1 }
