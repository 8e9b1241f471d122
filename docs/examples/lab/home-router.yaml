# yaml-language-server: $schema=../../lab-scenario.schema.json
# A home router loses its NAT mappings, and then gets a new public address. The node behind it sends a
# keepalive every 5 s, so the cloud node soon learns the new endpoint. The laptop's traffic to the cloud
# is unaffected.
name: home router
places:
  - name: cloud
    lan: 10.1.0.0/24
    hosts:
      - { name: cloud-1, public: 203.0.113.11 }
  - name: home
    lan: 192.168.1.0/24
    nat: { address: 198.51.100.7 }
    hosts:
      - { name: home-1, annotations: { kilo.squat.ai/persistent-keepalive: "5" } }
hosts:
  - { name: laptop, kind: peer, public: 198.51.100.200 }

faults:
  - fault: nat-forget
    place: home
    settle: 10s
    streams: ["pod-cloud-1 -> pod-home-1", "laptop -> pod-cloud-1"]
    expect: { maxOutage: 7s }
  - fault: nat-address
    place: home
    address: 198.51.100.9
    for: forever
    settle: 15s
    streams: ["pod-cloud-1 -> pod-home-1", "laptop -> pod-cloud-1"]
    expect: { maxOutage: 7s }
