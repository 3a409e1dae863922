title: A lookup among a million nodes
about: >
  Halley's own lookup, in a network without churn whose buckets are full. Each node draws its routing table when it is first asked.
  found.all is the share of lookups that find exactly the ten nearest nodes.

duration: 10 min
workload.lookups: 500
overlay: { halley: true, paths: 4, k: 20, replicas: 10, refresh: 0, handshake: 3, timeout: 2 s }
seeds: 2
sweep:
  nodes: [10000, 1000000]
measure: [requests.mean, latency.p50, found.all]

expect:
  - { found.all: above 95 %, published: no }
