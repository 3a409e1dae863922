title: What a lookup costs as the network grows
about: >
  Halley's own lookups, beside those of js-libp2p's kad-dht and of the Kademlia paper. Those go over TCP with encryption, so a node that was
  never asked before costs three more round trips. Halley asks by datagram, follows four disjoint paths, and stops when the ten nearest nodes have
  answered. found.all is the share of lookups that find exactly the ten nearest nodes.

duration: 10 min
workload.lookups: 1000
overlay: { k: 20, replicas: 10, tables: joined, refresh: 0, handshake: 3, timeout: 10 s }
seeds: 3

variants:
  halley: { overlay: { halley: true, paths: 4, timeout: 2 s } }
  kad-dht: { overlay: { protocol: kad-dht, alpha: 4, paths: 4 } }
  kademlia: { overlay: { protocol: kademlia, alpha: 3 } }
sweep:
  nodes: [100, 1000, 10000]
measure: [requests.mean, latency.p50, found.all, hops.mean]

expect:
  - { found.all: above 95 %, variant: halley }
