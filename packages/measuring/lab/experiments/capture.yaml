title: How many liars it takes to capture a key
about: >
  Adversaries name only each other, and share one address range except in many-ranges.
  A key is captured when a lookup reaches none of its three nearest honest nodes.
  Halley's lookups take four disjoint paths, and its tables hold two nodes of a range at each distance. Adversaries that choose their ids
  beside a key need not lie, because they become its homes.

nodes: 500
duration: 5 min
workload.lookups: 500
overlay: { halley: true, k: 20, replicas: 3, tables: joined, refresh: 0, timeout: 10 s }
seeds: 5

variants:
  one-path: { overlay: { paths: 1 } }
  disjoint: { overlay: { paths: 4 } }
  halley: { overlay: { paths: 4, perRange: 2 } }
  many-ranges: { overlay: { paths: 4, perRange: 2 }, adversaries.ranges: 10000 }
sweep:
  adversaries.share: [50 %, 80 %, 95 %]
measure: [success, requests.mean]

expect:
  - { success: above 97 %, variant: halley }
  - { success: above 99 %, variant: many-ranges adversaries.share=50% }
