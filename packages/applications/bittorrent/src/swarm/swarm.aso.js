// swarm.aso.js: the Halley object that holds the peers of one torrent (a swarm). A put of `news` announces peers. A get returns the peers
// nearest to the caller, and some at random, so that the swarm does not fall apart into neighbourhoods. A full object sets `branches`, the
// number of further objects among which the gateways spread later peers (swarm.ts).
//
// `peers` is a byte array with one record for each peer: the address (4 bytes, or 16), the port (2), the time of its last announcement (2,
// in units of four seconds), its kind (1: the sum of SEED, PLACED, COMPLETED and UNSAID), and its network coordinates (record.ts): a height
// in milliseconds (1), and a point (three times 2, in quarters of a millisecond). A peer's name is its address and port.
const BESIDES = 12 // bytes of a record besides the address
const STALE = 675 // time units, 45 minutes: a peer that announces every half hour may be late once
const FULL = 450 // with this many peers the object splits into branches
const ROOM = 900 // a put that could lead to more peers is refused
const SLICE = 256 // peers that are merged at a time, so that their names fit into memory
const FAR_MS = 200 // the distance assumed without coordinates
const SEED = 1 // the peer has the complete download
const PLACED = 2 // the peer's coordinates are known
const COMPLETED = 4 // the peer's completed download was counted, or is about to be
const UNSAID = 8 // the peer did not say whether it is a seed, as is common in the DHT, so its earlier flag holds

export default {
  bytes: 4, // the length of an address
  peers: new Uint8Array(),
  completed: {}, // completed downloads, by the node that counted them
  branches: 0,
  news: null, // the announcements of the put that creates the object

  onPut() {
    if (!this.takes(this.news)) return null
    this.news = null
    comet.setTimer('forget', { every: '15m' })
  },
  onUpdate({ news }) {
    if (!this.takes(news)) return null
  },
  // Applies a batch: the records of `peers`, and the names of those that are `gone`. Returns false if it is malformed or too large.
  takes(news) {
    const { peers, gone = new Uint8Array(), completed = 0 } = news ?? {}
    if (!(peers instanceof Uint8Array && gone instanceof Uint8Array && completed >= 0)) return false
    if (peers.length % this.size() !== 0 || gone.length % (this.bytes + 2) !== 0) return false
    if (this.peers.length + peers.length > ROOM * this.size()) return false
    // The records are dated now, whatever the clock of their gateway says.
    const now = unitsOf(comet.getSystemTime())
    for (let at = this.bytes + 2; at < peers.length; at += this.size()) {
      peers[at] = now >> 8
      peers[at + 1] = now
    }
    const fresh = completed - this.merge(peers, true)
    if (gone.length > 0) this.part(gone)
    const self = comet.getNodeID()
    if (fresh > 0) this.completed[self] = (this.completed[self] ?? 0) + fresh
    return true
  },
  size() {
    return this.bytes + BESIDES
  },
  // Adds records. Of two records of a peer, the newer one stays, or the incoming one if `isNews`. Returns how many were COMPLETED in both.
  merge(peers, isNews) {
    const [size, width] = [this.size(), this.bytes + 2]
    let again = 0
    const { fromCharCode } = String
    for (let from = 0; from < peers.length; from += SLICE * size) {
      const news = new Map() // name of the peer → where its record is
      for (let at = from; at < Math.min(peers.length, from + SLICE * size); at += size)
        news.set(fromCharCode.apply(null, peers.subarray(at, at + width)), at)
      const known = this.peers
      for (let at = 0; at < known.length; at += size) {
        const name = fromCharCode.apply(null, known.subarray(at, at + width))
        const brought = news.get(name)
        if (brought === undefined) continue
        const kind = width + 2
        const [before, said] = [known[at + kind], peers[brought + kind]]
        if (before & said & COMPLETED) again++
        const isYounger =
          isNews || ageOf(known, at + this.bytes, seenOf(peers, brought + this.bytes)) < 32_768
        if (isYounger) known.set(peers.subarray(brought, brought + size), at)
        known[at + kind] |= ((before | said) & COMPLETED) | (said & UNSAID ? before & SEED : 0)
        news.delete(name)
      }
      let end = known.length
      this.peers = new Uint8Array(end + news.size * size)
      this.peers.set(known)
      for (const at of news.values()) {
        this.peers.set(peers.subarray(at, at + size), end)
        end += size
      }
    }
    if (this.peers.length >= FULL * this.size()) this.branches = 16
    return again
  },
  // Removes the peers with these names.
  part(gone) {
    const width = this.bytes + 2
    const names = new Set()
    for (let at = 0; at < gone.length; at += width) names.add(nameOf(gone, at, width))
    this.keep((at) => !names.has(nameOf(this.peers, at, width)))
  },
  // Removes stale peers. A record that is dated slightly in the future stays: it was written before a clock was set back.
  forget(now) {
    this.keep((at) => (ageOf(this.peers, at + this.bytes, now) + STALE) % 65_536 <= 2 * STALE)
  },
  keep(stays) {
    const size = this.size()
    let end = 0
    for (let at = 0; at < this.peers.length; at += size) {
      if (!stays(at)) continue
      if (at !== end) this.peers.copyWithin(end, at, at + size)
      end += size
    }
    if (end < this.peers.length) this.peers = this.peers.slice(0, end)
  },
  onGet({ coordinates, payload }) {
    const { most = 20, all = false, coordinates: from = coordinates } = payload ?? {}
    if (all) return this.everybody()
    const [x, y, z] = from ? from.vector.map((place) => place * 4) : []
    const size = this.size()
    const table = new DataView(this.peers.buffer)
    const seeds = []
    const leechers = []
    const counts = [0, 0]
    const { bytes } = this
    const count = table.byteLength / size
    const first = Math.floor(Math.random() * count)
    const odd = 1 + 2 * Math.floor(Math.random() * 512)
    for (let index = 0; index < count; index++) {
      const at = ((first + index) % count) * size
      const end = at + bytes
      const kind = table.getUint8(end + 4)
      counts[kind & SEED ? 0 : 1]++
      if (index >= FULL) continue // a later get ranks others: ranking all would exceed the handler's limits
      let quarters = FAR_MS * 4
      if (from && kind & PLACED) {
        const across = table.getInt16(end + 6) - x
        const along = table.getInt16(end + 8) - y
        const above = table.getInt16(end + 10) - z
        quarters = Math.hypot(across, along, above) + table.getUint8(end + 5) * 4
      }
      // A sort key of three parts: the distance, then a random number that shuffles the peers of one gateway, and in the last 16 bits
      // the record's offset.
      const order = (Math.floor(quarters * 4) * 1_024 + ((index * odd) % 1_024)) * 65_536 + at
      if (kind & SEED) seeds.push(order)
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
  // The addresses of all peers, for a caller that counts them.
  everybody() {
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
  // The addresses of up to `most` peers: three quarters are the nearest, and the rest are random. `orders` has the sort keys from `onGet`.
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
  // Merges siblings: keeps the peers of all, and each node's highest count of completed downloads.
  onMerge(siblings) {
    for (const { state } of siblings.slice(0, -1)) {
      this.merge(state.peers)
      this.branches = Math.max(this.branches, state.branches)
      for (const [node, count] of Object.entries(state.completed))
        this.completed[node] = Math.max(this.completed[node] ?? 0, count)
    }
  },
  // An object without peers deletes itself. One that has split first drops its branches and takes peers again; a large swarm soon splits it again.
  onTimer() {
    this.forget(unitsOf(comet.getSystemTime()))
    if (this.peers.length > 0) return
    if (this.branches === 0) comet.deleteSelf()
    this.branches = 0
  },
  onDelete: () => false
}

const unitsOf = (ms) => Math.floor(ms / 4_000) % 65_536

const nameOf = (table, at, width) => String.fromCharCode.apply(null, table.subarray(at, at + width))

const seenOf = (table, end) => table[end + 2] * 256 + table[end + 3]

// A record's age in time units. `end` is the offset at which its IP address ends. Times wrap around after three days.
const ageOf = (table, end, now) => (now - seenOf(table, end) + 65_536) % 65_536
