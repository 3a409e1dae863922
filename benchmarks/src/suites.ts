// The table of the benchmark suites that `npm run bench` can run, and the interface that each file
// in suites/ implements.

export interface Suite {
  /**
   * @param input the text after the suite's name on the command line, as in `soak=480`
   * @param isShort run for a few seconds only. This tests the suite, and its figures mean little.
   */
  bench(input: string | undefined, isShort: boolean): Promise<unknown>
  /** The result in Markdown, for the terminal and for the page. */
  show(result: unknown): string
}

export interface Entry {
  readonly what: string
  /** How long a run takes on two cores. */
  readonly takes: string
  /** The meaning of its input, if it takes one. */
  readonly input?: string
  /**
   * Whether the result with this input is only a part of what the page shows. If so, it is printed
   * but not saved.
   */
  isPart?(input: string | undefined): boolean
  /**
   * Whether the suite merges what it measures into its saved result. The input of one run then does
   * not describe that result.
   */
  readonly isMerged?: boolean
  /**
   * Where benchmarks/tables shows the saved result. The suites that the manual shows (excerpts.ts)
   * have no section, so that a figure stands once.
   */
  readonly section?: {
    readonly page: 'objects' | 'classes' | 'clusters' | 'applications'
    readonly heading: string
  }
  load(): Promise<Suite>
}

export const SUITES: Readonly<Record<string, Entry>> = {
  counters: {
    what: 'rate, p99 and CPU time of calls beside workerd and etcd, also with large states; needs wrk and etcd',
    takes: '4 min',
    input:
      'rows, of one,many,lone,socket,one3,many3,lone3,socket3,10kb,90kb,cores,zod; each takes 1 min, and a choice is not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'classes', heading: 'A busy object' },
    load: () => import('./suites/counters.ts')
  },
  compare: {
    what: 'the CPU time of a call and the memory of a node in several versions of Halley, in alternating slices; needs Linux',
    takes: '2 min',
    input:
      'commits or folders of checkouts, of which the first is the baseline and . is this one, and rows of counters; by default HEAD,.,one',
    isPart: () => true,
    load: () => import('./suites/compare.ts')
  },
  peers: {
    what: 'latencies and rates beside kad-dht, hyperdht, bittorrent-dht, and OpenDHT and Redis if they are installed',
    takes: '12 min',
    input:
      'numbers of nodes, by default 3, and names of systems, by default all; with names the result is not kept',
    isPart: (input = '') => /[a-z]/i.test(input),
    section: { page: 'objects', heading: 'Beside other systems' },
    load: () => import('./suites/peers.ts')
  },
  dht: {
    what: 'the same among 20 nodes, for the hash tables only',
    takes: '13 min',
    load: () => import('./suites/dht.ts')
  },
  joins: {
    what: 'what joins, visitors, lookups and connections cost, beside hyperdht and kad-dht',
    takes: '9 min',
    input:
      'numbers of nodes, by default 50, systems, and burst for 100 more at once; with names the result is not kept',
    isPart: (input = '') => /[a-z]/i.test(input),
    section: { page: 'clusters', heading: 'Joining' },
    load: () => import('./suites/joins.ts')
  },
  load: {
    what: 'latencies and rates with more requests in flight, larger values, more puts, popular keys, fixed rates',
    takes: '5 min',
    section: { page: 'objects', heading: 'Under load' },
    load: () => import('./suites/load.ts')
  },
  unseen: {
    what: 'what a request costs if its key is far from the node that asks, beside hyperdht',
    takes: '5 min',
    input: 'numbers of nodes, by default 50,200',
    load: () => import('./suites/unseen.ts')
  },
  'round-trips': {
    what: 'how many round trips a new program waits for its first request, beside hyperdht and kad-dht, also with loss; needs nft and wirefilter',
    takes: '15 min',
    input: 'the folder of another checkout, which is measured instead; its result is not kept',
    isPart: (input) => input !== undefined,
    load: () => import('./suites/round-trips.ts')
  },
  'round-trips-nat': {
    what: 'how many round trips two laptops behind NAT wait for each other, beside hyperswarm; needs nft and wirefilter',
    takes: '2 min',
    input:
      'a round trip, by default 200ms, and the folder of another checkout, which is measured instead; the result is then not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'clusters', heading: 'Round trips behind NAT' },
    load: () => import('./suites/round-trips-nat.ts')
  },
  hyperswarm: {
    what: 'the same small program for Halley and hyperswarm, between two NATs: its start, first byte and recovery; needs nft and wirefilter',
    takes: '4 min',
    input: 'the commit whose package is measured, by default HEAD; the result is then not kept',
    isPart: (input) => input !== undefined,
    load: () => import('./suites/hyperswarm.ts')
  },
  'swarm-bytes': {
    what: "the CPU time of large and small writes to a swarm's socket, beside hyperswarm; needs nft",
    takes: '3 min',
    input: 'the commit whose package is measured, by default HEAD; the result is then not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'clusters', heading: 'Bytes beside hyperswarm' },
    load: () => import('./suites/swarm-bytes.ts')
  },
  bulk: {
    what: 'the CPU time of an import, an export and a restore for each value, beside etcd; needs Linux, etcd and etcdctl',
    takes: '2 min',
    load: () => import('./suites/bulk.ts')
  },
  handlers: {
    what: 'what a handler costs in the sandbox, beside plain QuickJS',
    takes: '1 min',
    section: { page: 'objects', heading: 'What a handler costs' },
    load: () => import('./suites/handlers.ts')
  },
  crdt: {
    what: 'what crdt types add to an update, in CPU and in bytes',
    takes: '3 min',
    section: { page: 'objects', heading: 'Fields that merge by themselves' },
    load: () => import('./suites/crdt.ts')
  },
  large: {
    what: 'the CPU time of large values beside etcd, of a large owned key, and of the start of a command',
    takes: '2 min',
    section: { page: 'objects', heading: 'Large requests' },
    load: () => import('./suites/large.ts')
  },
  scale: {
    what: 'how the cost of a request scales with nodes, clients, objects, versions, copies, larger values',
    takes: '7 min',
    input:
      'what to vary, by default nodes,clients,valueBytes; also keys,versions,copies; a choice is not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'objects', heading: 'At scale' },
    load: () => import('./suites/scale.ts')
  },
  footprint: {
    what: 'what a node uses when idle, with many objects, and to start',
    takes: '11 min',
    input: 'a number of objects, by default 1000000',
    section: { page: 'clusters', heading: 'At rest' },
    load: () => import('./suites/footprint.ts')
  },
  setups: {
    what: 'calls of always-writable classes and between distant nodes, and the pause after a leader dies; needs wrk and etcd',
    takes: '3 min',
    section: { page: 'classes', heading: 'Distance and failover' },
    load: () => import('./suites/setups.ts')
  },
  rooms: {
    what: 'cursors of 50 users beside workerd, a broadcast to 10,000 listeners, and keystrokes in Yjs documents; needs Linux',
    takes: '14 min',
    input: 'parts, of moves,broadcast,keystrokes; a choice is not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'classes', heading: 'Rooms' },
    load: () => import('./suites/rooms.ts')
  },
  ordered: {
    what: 'ordered objects: the time of a failover, and of a read between distant nodes',
    takes: '2 min',
    section: { page: 'classes', heading: 'Ordered objects' },
    load: () => import('./suites/ordered.ts')
  },
  storm: {
    what: 'the share of requests within 300 ms during a pause, a restart, a surge and a join, beside etcd; needs Linux and etcd',
    takes: '35 min',
    input:
      'rows, by default values5,objects5,class5,values20,ring20,etcd5; also open5,values50; the other saved rows stay',
    isMerged: true,
    load: () => import('./suites/storm.ts')
  },
  moves: {
    what: 'how fast copies move at a round trip of 50 ms, when a node dies, joins or leaves; needs Linux',
    takes: '3 min',
    input:
      'a number of keys, by default 40000, xor or ring, and the folder of another checkout, which is measured instead; the result is then not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'clusters', heading: 'Moving copies' },
    load: () => import('./suites/moves.ts')
  },
  restarts: {
    what: 'how soon ordered objects serve again after all five nodes were killed, and after a partition; needs nft',
    takes: '7 min',
    section: { page: 'clusters', heading: 'After a restart of all nodes' },
    load: () => import('./suites/restarts.ts')
  },
  classes: {
    what: 'classes: the disk of an instance, and a rollout under load and through a partition',
    takes: '18 min',
    input: 'a number of instances, by default 100000',
    section: { page: 'classes', heading: 'Classes' },
    load: () => import('./suites/classes.ts')
  },
  workflows: {
    what: 'steps a second of workflows beside Temporal, and the cost of the last step of a long run; needs temporal',
    takes: '7 min',
    section: { page: 'classes', heading: 'Workflows' },
    load: () => import('./suites/workflows.ts')
  },
  sleeping: {
    what: 'the memory and CPU of three nodes with many sleeping runs of a workflow',
    takes: '9 min',
    input: 'a number of runs, by default 100000',
    section: { page: 'classes', heading: 'Sleeping runs' },
    load: () => import('./suites/sleeping.ts')
  },
  heavy: {
    what: 'a call that sorts 50,000 records, short calls beside endless ones, and keystrokes on a cached Yjs document; needs Linux',
    takes: '8 min',
    section: { page: 'classes', heading: 'Heavy calls' },
    load: () => import('./suites/heavy.ts')
  },
  shares: {
    what: 'the latency of a page’s visitors while one of them sends the most expensive requests',
    takes: '6 min',
    section: { page: 'clusters', heading: 'A heavy visitor' },
    load: () => import('./suites/shares.ts')
  },
  rows: {
    what: 'the cost of adding a row to a small and to a large object',
    takes: '4 min',
    section: { page: 'classes', heading: 'Rows' },
    load: () => import('./suites/rows.ts')
  },
  indexes: {
    what: 'a page of an index beside an ordered read, and a build under load; needs Linux',
    takes: '6 min',
    input: 'a number of instances, by default 50000',
    section: { page: 'classes', heading: 'Indexes' },
    load: () => import('./suites/indexes.ts')
  },
  reads: {
    what: 'a call that reads another instance, beside two calls',
    takes: '3 min',
    section: { page: 'classes', heading: 'Reading another instance' },
    load: () => import('./suites/reads.ts')
  },
  replacement: {
    what: 'the time and memory in which a new member copies a large object while it is written',
    takes: '27 min',
    input: 'megabytes of the object, by default 1000',
    section: { page: 'clusters', heading: 'Replacing a member' },
    load: () => import('./suites/replacement.ts')
  },
  soak: {
    what: 'whether memory or open files grow under a steady load, and whether old nodes are slower than new ones',
    takes: '33 min',
    input: 'a number of minutes, by default 30',
    section: { page: 'clusters', heading: 'Over time' },
    load: () => import('./suites/soak.ts')
  },
  size: {
    what: 'stalls of the event loop, p99.9, memory and disk of three large nodes, while every background duty runs; needs Linux',
    takes: '12 min',
    input:
      'numbers of keys, by default 100000,1000000, and a folder that keeps the filled databases for the next run; with numbers the result is not kept',
    isPart: (input = '') => /(^|,)\s*\d+\s*(,|$)/.test(input),
    isMerged: true,
    section: { page: 'clusters', heading: 'A million keys' },
    load: () => import('./suites/size.ts')
  },
  bittorrent: {
    what: 'announcements and queries that a BitTorrent gateway answers, beside opentracker if it is installed',
    takes: '5 min',
    load: () => import('./suites/bittorrent.ts')
  },
  'light-tracker': {
    what: 'the CPU time of an announcement at a low rate, cold and warm, beside opentracker if it is installed; needs Linux',
    takes: '2 min',
    section: { page: 'applications', heading: 'A lightly loaded tracker' },
    load: () => import('./suites/light-tracker.ts')
  },
  policies: {
    what: 'CPU that a tracker object adds to an announcement, in swarms of three sizes; needs Linux',
    takes: '70 s',
    section: { page: 'applications', heading: 'Tracker objects' },
    load: () => import('./suites/policies.ts')
  },
  mainline: {
    what: 'CPU of lightly loaded and busy gateways for queries of BitTorrent’s DHT, beside libtorrent; needs python3-libtorrent',
    takes: '3 min',
    section: { page: 'applications', heading: 'Mainline DHT' },
    load: () => import('./suites/mainline.ts')
  },
  swarms: {
    what: 'what one and three BitTorrent gateways answer at twice their peak, and how soon they recover',
    takes: '7 min',
    input: 'rows, of one,three and plain,policy and udp,http,dht; a choice is not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'applications', heading: 'An overloaded gateway' },
    load: () => import('./suites/swarms.ts')
  },
  'web-cache': {
    what: 'requests a second of `halley serve web-cache` beside nginx; needs wrk and nginx',
    takes: '1 min',
    section: { page: 'applications', heading: 'Web cache' },
    load: () => import('./suites/web-cache.ts')
  },
  archive: {
    what: 'backups and restores of `halley serve archive` beside `rclone serve restic`; needs restic and rclone',
    takes: '1 min',
    section: { page: 'applications', heading: 'Archive' },
    load: () => import('./suites/archive.ts')
  },
  watchers: {
    what: 'the CPU time of one write with 200 watchers, beside etcd; needs Linux and etcd',
    takes: '1 min',
    input: 'the cards of the value, which take about 110 bytes each; default: 710',
    isPart: (input) => input !== undefined,
    section: { page: 'objects', heading: 'Watchers' },
    load: () => import('./suites/watchers.ts')
  },
  topics: {
    what: 'how long a message of `halley serve topics` takes in a simulated network, beside a direct one',
    takes: '1 min',
    load: () => import('./suites/topics.ts')
  },
  breadth: {
    what: 'the CPU time of every feature through each interface, at two sizes, beside etcd if it is installed; needs Linux',
    takes: '10 min',
    input: 'rows, and interfaces of library,client,http,command,testing,etcd; a choice is not kept',
    isPart: (input) => input !== undefined,
    section: { page: 'objects', heading: 'Every feature' },
    load: () => import('./suites/breadth.ts')
  },
  duel: {
    what: 'requests for the same CPU beside another version or etcd, with both clusters on one core at the same time; needs Linux',
    takes: '15 min',
    input:
      'commits, folders of checkouts or etcd, by default HEAD and this one; rows, of values,objects,class,paced; and settings such as bytes=10000, of nodes,keys,bytes,writes,clients,rate,warm,seconds',
    isPart: () => true,
    load: () => import('./suites/duel.ts')
  },
  quick: {
    what: 'for developers: whether a change makes requests slower, beside the last commit or another one',
    takes: '2 min',
    input: 'a commit, by default the last one or, if nothing has changed since, the one before it',
    load: () => import('./suites/quick.ts')
  }
}
