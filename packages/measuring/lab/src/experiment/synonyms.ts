// Synonyms for fields, values and metrics, from papers and other simulators. Error messages use them to suggest the right name.
//
// Matching ignores case, hyphens, spaces and suffixes such as `Interval`: `bucketSize` matches `Bucket size`.

/** Synonyms for fields and sections. */
export const OTHER_FIELDS: Readonly<Record<string, string>> = {
  title: 'name',
  about: 'description, comment, notes',
  source: 'paper, reference, citation, doi',
  seeds: 'seed, runs, repetitions, trials, repeat',
  variants: 'scenarios, configs, configurations, systems, series',
  sweep: 'parameters, params, vary, matrix, grid',
  phases: 'steps, stages, schedule, events',
  measure: 'metrics, outputs, statistics, collect, record',
  expect: 'expected, assert, assertions, published, results, targets',
  nodes: 'n, peers, hosts, network size, population, participants, node count',
  warmup: 'warm-up time, transient, transition time, settle, burn in, initialization',
  duration: 'simulation time, runtime, length, measurement time, time',
  failures: 'failed, failure, failed nodes, failure rate, crashes, crash, dead',
  loss: 'packet loss, loss rate, message loss, drop rate, drop probability',
  'latency.model': 'topology, network, underlay',
  'latency.roundTrip': 'rtt, mean, average, median, delay, mean rtt, latency',
  'latency.file': 'matrix, data set, king, path',
  'latency.jitter': 'variance, variation, deviation',
  bandwidth: 'uplink, upload, upload bandwidth, link capacity, capacity, access link',
  'nat.share': 'firewalled, unreachable, undialable',
  'adversaries.share': 'malicious, attackers, byzantine, malicious nodes',
  'adversaries.beside': 'sybils, sybil, eclipse',
  'overlay.protocol': 'dht, algorithm, geometry, system',
  'overlay.k': 'bucket size, bucket, k bucket, entries',
  'overlay.alpha':
    'concurrency, parallelism, parallel requests, parallel lookups, parallel rpcs, degree of parallelism',
  'overlay.firstBuckets': 'enlarged buckets, larger buckets',
  'overlay.b': 'bits, digit, digits, bits per digit, symbol size, prefix bits',
  'overlay.replicas': 'replication, replication factor, copies',
  'overlay.siblings': 'leaf set, leaves, l, leaf set size, neighbourhood, neighborhood, s',
  'overlay.routing': 'lookup, mode, lookup mode, routing mode, lookup style',
  'overlay.returned': 'beta, β, redundant nodes, closer peers, contacts returned',
  'overlay.answers': 'resiliency, quorum',
  'overlay.timeout': 'rpc timeout, request timeout, message timeout',
  'overlay.attempts': 'max stale count, stale count, retries, max failures, strikes',
  'overlay.refresh': 'bucket refresh, republish',
  'overlay.stabilize':
    'stabilization, stabilisation, stabilization timer, heartbeat, probe, leaf set maintenance',
  'overlay.fixFingers': 'finger refresh, fix fingers timer, finger stabilization',
  'overlay.successors': 'successor list, r, nsucc',
  'overlay.paths': 'disjoint paths, d, parallel paths',
  'overlay.proximity': 'pns, pr, prs, locality, topology awareness',
  'overlay.spread': 'dissemination, propagation, detection',
  'overlay.static': 'frozen, static resilience, no repair',
  'churn.sessions': 'session, lifetime, life, uptime, session time, online, stay, session length, alive',
  'churn.absences': 'absence, downtime, offline, dead time, inter-session time, away, off time',
  'churn.sessions.distribution': 'model, type, kind',
  'churn.absences.distribution': 'model, type, kind',
  'churn.sessions.shape': 'sigma, σ, alpha',
  'churn.absences.shape': 'sigma, σ, alpha',
  'churn.sessions.scale': 'lambda, λ, beta',
  'churn.absences.scale': 'lambda, λ, beta',
  'churn.identity': 'rejoin, ids, same id',
  'workload.every': 'interval, period, lookup interval, query interval, think time',
  'workload.rate': 'lookup rate, query rate, request rate, lookups per second',
  'workload.lookups': 'queries, requests, searches, samples',
  'workload.targets': 'keys, destinations',
  'workload.objects': 'keys, values, files, items, data',
  'workload.failed': 'penalty, failure latency',
  'workload.popularity': 'zipf, skew',
  'workload.republish': 'republish interval, reprovide',
  'workload.size': 'object size, value size, file size, payload',
  'workload.sizes': 'size distribution, object sizes, value sizes, file sizes',
  'workload.puts': 'writes, updates, write ratio, update rate, write share',
  'quorum.n': 'replication, replication factor, copies, n',
  'quorum.r': 'read quorum, r',
  'quorum.w': 'write quorum, w',
  'cache.at': 'caching, path caching, caches, cache copies',
  'cache.lifetime': 'ttl, cache ttl, cache expiry',
  'messages.header': 'header size, request size',
  'messages.contact': 'contact size, address size, entry size'
}

/** Synonyms for values. */
export const OTHER_VALUES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'overlay.protocol': {
    ring: 'one-hop, full mesh, d1ht, full table',
    'kad-dht': 'libp2p, js-libp2p',
    kademlia:
      'kad, ipfs, kubo, go-libp2p, emule, mainline, bittorrent, azureus, vuze, xor, s/kademlia, r/kademlia',
    pastry: 'bamboo, tapestry, plaxton, mspastry, freepastry, prefix'
  },
  'overlay.routing': { recursive: 'semi-recursive, forward, forwarding' },
  'overlay.timeout': { '3 rtt': 'tcp, adaptive, dynamic, rto, vivaldi, virtual coordinates' },
  'overlay.proximity': { neighbours: 'pns, neighbors, yes, true', routes: 'pr, prs' },
  'latency.model': {
    matrix: 'king, planetlab, meridian, measured, trace',
    plane: 'euclidean, coordinates, 2d, vivaldi',
    constant: 'fixed',
    world: 'internet, transit-stub, gt-itm, inet, real'
  },
  ...Object.fromEntries(
    ['churn.sessions.distribution', 'churn.absences.distribution'].map((path) => [
      path,
      { exponential: 'poisson, exp, memoryless', constant: 'fixed, deterministic', pareto: 'power law' }
    ])
  )
}

/** Synonyms for metrics and statistics. */
const METRICS: Readonly<Record<string, string>> = {
  success: 'success rate, success ratio, hit rate, delivery ratio, availability, successful',
  failed: 'failure, failure rate, failures, failed lookups, failed paths, loss rate, error rate, errors',
  'latency.mean': 'delay, lookup latency, lookup time, response time, duration, time',
  'latency.p50': 'median latency, median',
  'stretch.mean': 'rdp, relative delay penalty, latency stretch',
  'hops.mean': 'hop, hop count, path length, path, route length, steps, rounds',
  'hops.share3': 'hop distribution, hop histogram, hops.distribution, hops.histogram, hops.pdf',
  'requests.mean': 'messages per lookup, rpcs',
  'traffic.mean':
    'messages, messages per second, message rate, overhead, maintenance traffic, control traffic',
  'bandwidth.mean': 'bytes per second, cost, bandwidth consumption, throughput',
  'stored.mean': 'keys per node, keys, load balance, objects per node',
  'holders.mean': 'replicas alive, copies, replicas',
  'known.mean': 'in degree, in-degree, indegree',
  'near.mean':
    'neighbours, neighbors, closest known, closest peers known, table accuracy, table completeness',
  'entries.mean': 'table size, routing table size, contacts, degree, out degree',
  'stale.gets': 'stale reads, staleness, inconsistent reads, consistency, inconsistency, freshness',
  'missed.mean': 'k-staleness, version staleness',
  'versions.mean': 'siblings, divergent versions, conflicts',
  'named.p50': 'proximity, peer latency, distance of peers',
  stale: 'stale entries, dead entries, stale ratio'
}
const STATISTICS: Readonly<Record<string, string>> = {
  p50: 'median, med',
  mean: 'average, avg',
  sd: 'std, stddev, stdev, standard deviation, σ',
  max: 'maximum, worst',
  min: 'minimum, best'
}

/** The metric for a synonym: `stretch.mean` for `RDP`, `latency.p50` for `latency.median`. */
export function metricForSynonym(word: string): string | undefined {
  const [whole] = namesFor(METRICS, word)
  if (whole !== undefined) return whole
  const [, quantity = '', statistic = ''] = /^(.+)[._ ](.+)$/.exec(word) ?? []
  const [, percentile] =
    /^(?:p|percentile)?\s*(\d\d?(?:\.\d+)?)(?:th|st|nd|rd|%|percentile)*$/i.exec(statistic) ?? []
  const [known] = namesFor(STATISTICS, statistic)
  const intended = percentile === undefined ? known : `p${percentile}`
  return intended === undefined ? undefined : `${quantity}.${intended}`
}

/** The fields or sections for a synonym. */
export function fieldsForSynonym(word: string): string[] {
  return namesFor(OTHER_FIELDS, word)
}

/** A field's value for a synonym. */
export function valueForSynonym(path: string, word: string): string | undefined {
  return namesFor(OTHER_VALUES[path] ?? {}, word)[0]
}

function namesFor(synonyms: Readonly<Record<string, string>>, word: string): string[] {
  return Object.keys(synonyms).filter((name) => synonyms[name]?.split(', ').map(plain).includes(plain(word)))
}

/** `log-normal`, `Log normal` and `lognormal` are one word. */
export function normalizeWord(word: string): string {
  return word.toLowerCase().replace(/[-_ ]/g, '')
}

function plain(word: string): string {
  return normalizeWord(word).replace(/(?<=...)(?:interval|period|s)$/, '')
}
