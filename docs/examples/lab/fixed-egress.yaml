# yaml-language-server: $schema=../../lab-scenario.schema.json
# The mesh of docs/recipes/fixed-egress.md. The nodes at home reach an outside service through the node egress.
name: fixed egress
places:
  - name: home
    lan: 192.168.1.0/24
    nat: { address: 198.51.100.7 }
    hosts:
      - { name: home-1 }
      - { name: home-2 }
hosts:
  - name: egress
    public: 203.0.113.11
    annotations: { kilo.squat.ai/location: egress, kilo.squat.ai/allowed-location-ips: 198.51.100.50/32 }
  - { name: service, kind: machine, public: 198.51.100.50 }

expect:
  problems: []
