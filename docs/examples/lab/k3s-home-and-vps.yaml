# yaml-language-server: $schema=../../lab-scenario.schema.json
# The mesh of docs/recipes/k3s-home-and-vps.md: a server with only a public address, and two nodes behind a
# home router. k3s itself does not run.
name: home and VPS
kg: [--encapsulate=never, --vxlan]
places:
  - name: home
    lan: 192.168.1.0/24
    location: null
    nat: { address: 198.51.100.7 }
    hosts:
      - { name: home-1, annotations: { kilo.squat.ai/location: home } }
      - { name: home-2, annotations: { kilo.squat.ai/location: home } }
hosts:
  - { name: vps, public: 203.0.113.11, annotations: { kilo.squat.ai/location: vps } }

expect:
  keepSource: ["pod-* -> pod-*"]
  problems: []
