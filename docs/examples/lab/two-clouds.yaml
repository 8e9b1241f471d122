# yaml-language-server: $schema=../../lab-scenario.schema.json
# The mesh of docs/recipes/two-clouds.md. Each cloud has two gateways behind 1:1 NAT, and a private worker.
name: two clouds
kg: [--encapsulate=never, --vxlan]
ends: [pods]
places:
  - name: east
    lan: 10.1.0.0/24
    location: null
    nat:
      address: 203.0.113.10
      oneToOne: [{ address: 203.0.113.11, host: east-1 }, { address: 203.0.113.12, host: east-2 }]
    hosts:
      - name: east-1
        externalIP: 203.0.113.11
        annotations: { kilo.squat.ai/location: east, kilo.squat.ai/leader: "true" }
      - name: east-2
        externalIP: 203.0.113.12
        annotations: { kilo.squat.ai/location: east, kilo.squat.ai/leader: "true" }
      - { name: east-3, annotations: { kilo.squat.ai/location: east } }
  - name: west
    lan: 10.2.0.0/24
    location: null
    nat:
      address: 203.0.113.20
      oneToOne: [{ address: 203.0.113.21, host: west-1 }, { address: 203.0.113.22, host: west-2 }]
    hosts:
      - name: west-1
        externalIP: 203.0.113.21
        annotations: { kilo.squat.ai/location: west, kilo.squat.ai/leader: "true" }
      - name: west-2
        externalIP: 203.0.113.22
        annotations: { kilo.squat.ai/location: west, kilo.squat.ai/leader: "true" }
      - { name: west-3, annotations: { kilo.squat.ai/location: west } }

expect:
  keepSource: ["pod-* -> pod-*"]
  problems: []
