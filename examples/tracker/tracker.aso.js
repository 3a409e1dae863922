// tracker.aso.js: helps the peers of a swarm to find near ones. A get announces its caller, and
// answers the nearest other peers. The distance comes from the network coordinates of the nodes
// through which the peers ask.
const OFFERED = 20
const PEERS = 200
const STALE_MS = 1_800_000
const FRESH_MS = 300_000 // an announcement this young is not written again

export default {
  peers: {}, // name → address, coordinates, and the time of the last announcement
  onGet({ id, address, coordinates, payload }) {
    const now = comet.getSystemTime()
    const name = payload?.name === undefined ? id : nameOf(payload.name)
    const known = this.peers[name]
    const said = coordinates ?? payload?.coordinates
    const place = said || !known ? placeOf(said) : known
    if (payload?.leaves) delete this.peers[name]
    else if (known === undefined || now - known.at > FRESH_MS) {
      if (known === undefined) this.forget(now)
      this.peers[name] = { ...place, address: textOf(payload?.address ?? address ?? null), at: now }
    }
    return this.nearest(name, place)
  },
  nearest(name, place) {
    const ms = {}
    for (const other in this.peers)
      if (other !== name) ms[other] = distance(place, this.peers[other])
    const near = Object.keys(ms).sort((a, b) => ms[a] - ms[b])
    return near
      .slice(0, OFFERED)
      .map((peer) => ({ peer, address: this.peers[peer].address, ms: Math.round(ms[peer]) }))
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
