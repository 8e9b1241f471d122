# yaml-language-server: $schema=../../lab-scenario.schema.json
# Two clouds with two nodes each. Measures the outage when a leader's agent is killed, and when it reboots.
name: leader dies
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
      - { name: south-2, public: 203.0.113.22 }

faults:
  # The data plane outlives the agent, so no traffic is lost.
  - fault: kill
    host: north-1
    for: 2s
    settle: 3s
    expect: { maxLost: 0 }
  # The stream goes through the rebooting leader to a pod on the other node of its location.
  - fault: reboot
    host: north-1
    streams: ["pod-south-1 -> pod-north-2"]
    settle: 10s
    expect: { maxOutage: 9s }

expect:
  hosts:
    north-1: { wireguardPeers: 1 }
    north-2: { wireguardPeers: 0 }
  problems: []
