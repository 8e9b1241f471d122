# yaml-language-server: $schema=../../lab-scenario.schema.json
# The scenario of `make demo`: two clouds with two nodes each, a node at home behind NAT, and a laptop.
name: demo
kg: [--encapsulate=never, --mesh-granularity=location]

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
  - name: home
    lan: 192.168.1.0/24
    nat: { address: 198.51.100.7 }
    hosts:
      # Routers expire idle UDP flows after 30 s, so the keepalive must be shorter.
      - { name: home-1, annotations: { kilo.squat.ai/persistent-keepalive: "10" } }
hosts:
  - { name: api, kind: control-plane, public: 203.0.113.2 }
  - { name: laptop, kind: peer, public: 198.51.100.200 }

expect:
  hosts:
    north-1: { wireguardPeers: 3 } # the leaders of the other two locations, and the laptop
    laptop: { wireguardPeers: 3 }
  problems: []
