// swarm.aso.js: the peers of one swarm, with their network coordinates. A put announces peers (`news`). A get returns the peers nearest to
// the requester, and some random ones, so that the swarm does not split into neighbourhoods. When the object is full, it sets `branches`:
// the number of shards that take later peers.
//
// `peers` is one byte array of fixed-size records:
//
//   address     4 or 16 bytes
//   port        2
//   last seen   2        in units of four seconds
//   flags       1        SEED, HAS_COORDINATES, COMPLETED, SEED_UNKNOWN
//   height      1        of its coordinates, in milliseconds
//   position    3 × 2    in quarters of a millisecond
const FIXED_BYTES = 12 // of a record, without the address
const STALE = 675 // time units, 45 minutes: a peer that announces every half hour may be late
const SHARD_AT = 450 // peers
const MAX_PEERS = 900 // a put that could exceed this is refused
const MERGE_BATCH = 256 // peers merged at a time, to stay within the handler's memory
const FAR_MS = 200 // the assumed distance of a peer without coordinates
const SEED = 1 // the peer has the whole torrent
const HAS_COORDINATES = 2
const COMPLETED = 4 // its completed download has been counted, or is about to be
const SEED_UNKNOWN = 8 // many DHT clients do not say whether they seed; the stored SEED flag is then kept

export default {
  bytes: 4, // of an address
  peers: new Uint8Array(),
  completed: {}, // the number of completed downloads, by the node that counted them
  branches: 0,
  news: null, // the announcement in the put that creates the object

  onPut() {
    if (!this.announce(this.news)) return null
    this.news = null
    comet.setTimer('forget', { every: '15m' })
  },
  onUpdate({ news }) {
    if (!this.announce(news)) return null
  },
  announce(news) {
    const { peers, gone = new Uint8Array(), completed = 0 } = news ?? {}
    if (!(peers instanceof Uint8Array && gone instanceof Uint8Array && completed >= 0)) return false
    if (peers.length % this.size() !== 0 || gone.length % (this.bytes + 2) !== 0) return false
    if (this.peers.length + peers.length > MAX_PEERS * this.size()) return false
    // "Last seen" is set from this node's clock, because the gateway's may be wrong.
    const now = unitsOf(comet.getSystemTime())
    for (let at = this.bytes + 2; at < peers.length; at += this.size()) {
      peers[at] = now >> 8
      peers[at + 1] = now
    }
    const fresh = completed - this.merge(peers, true)
    if (gone.length > 0) this.remove(gone)
    const self = comet.getNodeID()
    if (fresh > 0) this.completed[self] = (this.completed[self] ?? 0) + fresh
    return true
  },
  size() {
    return this.bytes + FIXED_BYTES
  },
  // Adds records. For a known peer the announced or the newer record wins. Returns how many completed downloads were already counted.
  merge(peers, isAnnouncement) {
    const [size, width] = [this.size(), this.bytes + 2]
    let duplicates = 0
    const { fromCharCode } = String
    for (let from = 0; from < peers.length; from += MERGE_BATCH * size) {
      const batch = new Map() // address and port → offset of the record
      for (let at = from; at < Math.min(peers.length, from + MERGE_BATCH * size); at += size)
        batch.set(fromCharCode.apply(null, peers.subarray(at, at + width)), at)
      const known = this.peers
      for (let at = 0; at < known.length; at += size) {
        const name = fromCharCode.apply(null, known.subarray(at, at + width))
        const incomingAt = batch.get(name)
        if (incomingAt === undefined) continue
        const flags = width + 2
        const [before, incoming] = [known[at + flags], peers[incomingAt + flags]]
        if (before & incoming & COMPLETED) duplicates++
        const isNewer =
          isAnnouncement || ageOf(known, at + this.bytes, lastSeenOf(peers, incomingAt + this.bytes)) < 32_768
        if (isNewer) known.set(peers.subarray(incomingAt, incomingAt + size), at)
        known[at + flags] |= ((before | incoming) & COMPLETED) | (incoming & SEED_UNKNOWN ? before & SEED : 0)
        batch.delete(name)
      }
      let end = known.length
      this.peers = new Uint8Array(end + batch.size * size)
      this.peers.set(known)
      for (const at of batch.values()) {
        this.peers.set(peers.subarray(at, at + size), end)
        end += size
      }
    }
    if (this.peers.length >= SHARD_AT * this.size()) this.branches = 16
    return duplicates
  },
  remove(gone) {
    const width = this.bytes + 2
    const names = new Set()
    for (let at = 0; at < gone.length; at += width) names.add(endpointOf(gone, at, width))
    this.keep((at) => !names.has(endpointOf(this.peers, at, width)))
  },
  // Drops stale peers. A record slightly in the future is kept: it was written before a clock was set back.
  forget(now) {
    this.keep((at) => (ageOf(this.peers, at + this.bytes, now) + STALE) % 65_536 <= 2 * STALE)
  },
  keep(predicate) {
    const size = this.size()
    let end = 0
    for (let at = 0; at < this.peers.length; at += size) {
      if (!predicate(at)) continue
      if (at !== end) this.peers.copyWithin(end, at, at + size)
      end += size
    }
    if (end < this.peers.length) this.peers = this.peers.slice(0, end)
  },
  onGet({ coordinates, payload }) {
    const { most = 20, all = false, coordinates: from = coordinates } = payload ?? {}
    if (all) return this.allPeers()
    const [x, y, z] = from ? from.vector.map((place) => place * 4) : []
    const size = this.size()
    const table = new DataView(this.peers.buffer)
    const seeds = []
    const leechers = []
    const counts = [0, 0]
    const { bytes } = this
    const count = table.byteLength / size
    const first = Math.floor(Math.random() * count)
    const stride = 1 + 2 * Math.floor(Math.random() * 512)
    for (let index = 0; index < count; index++) {
      const at = ((first + index) % count) * size
      const end = at + bytes
      const flags = table.getUint8(end + 4)
      counts[flags & SEED ? 0 : 1]++
      if (index >= SHARD_AT) continue // ranking all would exceed the instruction limit; each get starts elsewhere
      let distance = FAR_MS * 4 // in quarters of a millisecond
      if (from && flags & HAS_COORDINATES) {
        const across = table.getInt16(end + 6) - x
        const along = table.getInt16(end + 8) - y
        const above = table.getInt16(end + 10) - z
        distance = Math.hypot(across, along, above) + table.getUint8(end + 5) * 4
      }
      // A sort key: the distance, then a random tie-breaker for peers of the same gateway, then the record's offset in the low 16 bits.
      const order = (Math.floor(distance * 4) * 1_024 + ((index * stride) % 1_024)) * 65_536 + at
      if (flags & SEED) seeds.push(order)
      else leechers.push(order)
    }
    return {
      seeds: this.offer(seeds, most),
      leechers: this.offer(leechers, most),
      counts,
      completed: Object.values(this.completed).reduce((sum, count) => sum + count, 0),
      branches: this.branches
    }
  },
  // The addresses of all peers, for a gateway that counts them.
  allPeers() {
    const [size, width] = [this.size(), this.bytes + 2]
    const seeds = []
    const leechers = []
    for (let at = 0; at < this.peers.length; at += size)
      (this.peers[at + width + 2] & SEED ? seeds : leechers).push(at)
    const named = (places) => {
      const names = new Uint8Array(places.length * width)
      for (let next = 0; next < places.length; next++)
        names.set(this.peers.subarray(places[next], places[next] + width), next * width)
      return names
    }
    return { seeds: named(seeds), leechers: named(leechers), branches: this.branches }
  },
  // Up to `most` addresses: three quarters are the nearest peers, and the rest are drawn at random.
  offer(orders, most) {
    const sorted = new Float64Array(orders).sort()
    const count = Math.min(most, sorted.length)
    const width = this.bytes + 2
    const offered = new Uint8Array(count * width)
    for (let next = 0; next < count; next++) {
      if (next >= most * 0.75) {
        const drawn = next + Math.floor(Math.random() * (sorted.length - next))
        const order = sorted[drawn]
        sorted[drawn] = sorted[next]
        sorted[next] = order
      }
      const at = sorted[next] % 65_536
      offered.set(this.peers.subarray(at, at + width), next * width)
    }
    return offered
  },
  // Concurrent versions: the union of their peers, and the highest count of each node.
  onMerge(siblings) {
    for (const { state } of siblings.slice(0, -1)) {
      this.merge(state.peers)
      this.branches = Math.max(this.branches, state.branches)
      for (const [node, count] of Object.entries(state.completed))
        this.completed[node] = Math.max(this.completed[node] ?? 0, count)
    }
  },
  // An empty swarm deletes itself. If it has shards, it first takes peers itself again; if they are many, it soon shards again.
  onTimer() {
    this.forget(unitsOf(comet.getSystemTime()))
    if (this.peers.length > 0) return
    if (this.branches === 0) comet.deleteSelf()
    this.branches = 0
  },
  onDelete: () => false
}

const unitsOf = (ms) => Math.floor(ms / 4_000) % 65_536

const endpointOf = (table, at, width) => String.fromCharCode.apply(null, table.subarray(at, at + width))

const lastSeenOf = (table, end) => table[end + 2] * 256 + table[end + 3]

// Time units since the peer was last seen. `end` is the offset after the record's address. Times wrap around after three days.
const ageOf = (table, end, now) => (now - lastSeenOf(table, end) + 65_536) % 65_536
