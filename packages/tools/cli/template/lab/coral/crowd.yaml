title: Does sloppy hashing protect the node nearest to a key from a flash crowd?
about: All nodes fetch one page every 10 s, and announce their copy each time. The crowd begins at once, so the results include its onset.
nodes: 1000
duration: 3 min
overlay: { protocol: coral.ts, k: 8, end: reached }
workload: { objects: 1, every: 10 s }
parameters.levels: 1
variants:
  strict: { parameters.sloppy: no }
  sloppy:
measure: [own.nearestLoad.max]
expect:
  - success: above 99.9 %
  - { own.nearestLoad.max: above 50000, variant: strict }
  - { own.nearestLoad.max: below 1000, variant: sloppy }
seeds: 3
