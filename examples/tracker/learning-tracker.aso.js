// learning-tracker.aso.js: tracker.aso.js, which also learns. Peers measure the round-trip times to
// the peers that they were offered, and report them with their next get. For these two peers, the
// report replaces the distance by coordinates.
const OFFERED = 20
const PEERS = 200
const STALE_MS = 1_800_000
const FRESH_MS = 300_000 // an announcement this young is not written again
const WITNESSES = 3 // reports that are needed before a peer's coordinates are corrected
const DOUBT_MS = 20 // smallest median difference that is corrected

export default {
  peers: {}, // name → address, coordinates, and the time of the last announcement
  onGet({ id, address, coordinates, payload }) {
    const now = comet.getSystemTime()
    const name = payload?.name === undefined ? id : nameOf(payload.name)
    const known = this.peers[name]
    const said = coordinates ?? payload?.coordinates
    const place = said || !known ? placeOf(said) : known
    if (payload?.leaves) delete this.peers[name]
    if (payload?.leaves) return []
    // The reports are in `local`, because the other replicas can do without them.
    local.numbers ??= {} // name → number
    // For each pair: who measured it (one bit) and the result, or 0.
    local.reports ??= new Uint8Array((PEERS * (PEERS - 1)) / 2)
    local.lacks ??= [] // for each number: milliseconds to add to the distance of the peer
    if (known === undefined || now - known.at > FRESH_MS) {
      if (known === undefined) this.forget(now)
      this.peers[name] = { ...place, address: textOf(payload?.address ?? address ?? null), at: now }
    }
    if (!(name in local.numbers)) this.number(name)
    this.judge(name)
    if (payload?.reports) this.learn(name, payload.reports)
    return this.nearest(name)
  },
  nearest(name) {
    const ms = {}
    for (const other in this.peers) if (other !== name) ms[other] = this.between(name, other)
    const near = Object.keys(ms).sort((a, b) => ms[a] - ms[b])
    return near
      .slice(0, OFFERED)
      .map((peer) => ({ peer, address: this.peers[peer].address, ms: Math.round(ms[peer]) }))
  },
  between(name, other) {
    const [a, b] = [local.numbers[name], local.numbers[other]]
    const report = local.reports[pairOf(a, b)] & 127
    if (report > 0) return msOf(report)
    return (
      distance(this.peers[name], this.peers[other]) + (local.lacks[a] ?? 0) + (local.lacks[b] ?? 0)
    )
  },
  // If two peers report different times for each other, the longer one counts. So a peer cannot
  // make itself appear nearer.
  learn(name, reports) {
    let doubted
    for (const [other, ms] of Object.entries(reports).slice(0, OFFERED)) {
      const [a, b] = [local.numbers[name], local.numbers[other]]
      if (!(other in this.peers) || b === undefined || a === b || !(ms >= 0)) continue
      if (ms - this.between(name, other) > DOUBT_MS) doubted = other
      const report = byteOf(ms)
      const byWhom = a < b ? 128 : 0
      const known = local.reports[pairOf(a, b)]
      if (known === 0 || (known & 128) === byWhom || report > (known & 127))
        local.reports[pairOf(a, b)] = byWhom | report
    }
    if (doubted !== undefined) this.judge(doubted)
  },
  // If a peer is farther from those that measured it than its coordinates say, the difference is
  // added to its distance from all peers.
  judge(name) {
    const number = local.numbers[name]
    const lacks = []
    for (const other in this.peers) {
      const report = local.reports[pairOf(number, local.numbers[other])] & 127
      if (report > 0 && other !== name)
        lacks.push(msOf(report) - distance(this.peers[name], this.peers[other]))
    }
    const median = lacks.sort((a, b) => a - b)[lacks.length >> 1]
    local.lacks[number] = lacks.length >= WITNESSES && median > DOUBT_MS ? median : 0
  },
  // Gives the peer a number: that of a peer that has gone, whose reports are deleted, or a new one.
  number(name) {
    const { numbers, reports } = local
    const names = Object.keys(numbers)
    const gone = names.find((other) => !(other in this.peers)) ?? name
    const number = numbers[gone] ?? names.length
    delete numbers[gone]
    numbers[name] = number
    for (let at = 0; at < PEERS; at++) if (at !== number) reports[pairOf(at, number)] = 0
  },
  // Drops peers without a recent announcement. If that makes no room, it drops the one with the
  // oldest.
  forget(now) {
    for (const name in this.peers) if (now - this.peers[name].at > STALE_MS) delete this.peers[name]
    const names = Object.keys(this.peers)
    if (names.length < PEERS) return
    delete this.peers[names.reduce((a, b) => (this.peers[b].at < this.peers[a].at ? b : a))]
  },
  // The latest announcement of each peer wins. A peer for which there is no room will announce
  // itself again within minutes.
  onMerge(siblings) {
    let room = PEERS - Object.keys(this.peers).length
    for (const { state } of siblings)
      for (const [name, peer] of Object.entries(state.peers))
        if (name in this.peers ? this.peers[name].at < peer.at : room-- > 0) this.peers[name] = peer
    return this
  }
}

// The index of two peers' numbers in the triangular table `local.reports`.
const pairOf = (a, b) => (a > b ? (a * (a - 1)) / 2 + b : (b * (b - 1)) / 2 + a)

// A time as 7 bits, on a logarithmic scale. 0 stands for no report.
const byteOf = (ms) => Math.min(1 + Math.round(16 * Math.log1p(ms)), 127)

const msOf = (byte) => Math.expm1((byte - 1) / 16)

const distance = (a, b) => Math.hypot(a.x - b.x, a.y - b.y, a.z - b.z) + a.height + b.height

function placeOf({ vector: [x, y, z], height } = { vector: [0, 0, 0], height: 0 }) {
  if (![x, y, z, height].every((ms) => Number.isFinite(ms) && Math.abs(ms) < 1e6))
    throw new Error('coordinates are three numbers and a height')
  return { x, y, z, height }
}

// A chosen name has to be shorter than the id of a node, and must not be a property that every
// object has, such as `constructor`.
function nameOf(name) {
  if (name === null || textOf(name) in {}) throw new Error('this name is reserved')
  return name
}

function textOf(text) {
  if (text === null || (typeof text === 'string' && /^[ -~]{1,48}$/.test(text))) return text
  throw new Error('names and addresses have 1 to 48 ASCII characters')
}
