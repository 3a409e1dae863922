title: Do nearby contacts make lookups faster?
nodes: 300
warmup: 1 h
duration: 10 min
overlay: { k: 4, replicas: 1, end: reached }
variants:
  kademlia:
  nearby: { overlay.protocol: protocol.ts, parameters.gain: 20 % }
measure: [own.swaps.mean]
seeds: 3
