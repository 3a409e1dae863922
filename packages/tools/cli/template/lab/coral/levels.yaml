title: Do Coral's clusters make lookups faster?
about: A get is fast if a node nearby has fetched the page before. Popularity follows Zipf's law.
nodes: 1000
warmup: 10 min
duration: 2 min
overlay: { protocol: coral.ts, k: 8, end: reached }
workload: { objects: 200, popularity: 1, every: 1 min }
sweep:
  parameters.levels: [1, 3]
measure: [own.clusterSize.mean]
expect:
  - success: above 99.9 %
  - { latency.p50: above 100 ms, variant: levels=1 }
  - { latency.p50: below 30 ms, variant: levels=3 }
seeds: 3
