# yaml-language-server: $schema=../../lab-scenario.schema.json
# A cloud node and two homes behind symmetric NATs, which use a different port for each destination.
# Each home reaches the cloud because it initiates the handshake. Neither knows the other's port,
# so the cloud node relays between them.
name: two symmetric NATs
places:
  - name: cloud
    lan: 10.1.0.0/24
    hosts:
      - { name: cloud-1, public: 203.0.113.11 }
  - name: home
    lan: 192.168.1.0/24
    nat: { address: 198.51.100.7, kind: symmetric }
    hosts:
      - { name: home-1, annotations: { kilo.squat.ai/persistent-keepalive: "5" } }
  - name: cabin
    lan: 192.168.2.0/24
    nat: { address: 198.51.100.8, kind: symmetric }
    hosts:
      - { name: cabin-1, annotations: { kilo.squat.ai/persistent-keepalive: "5" } }

expect:
  hosts:
    cloud-1: { wireguardPeers: 2 }
