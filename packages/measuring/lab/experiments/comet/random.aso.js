// A conventional tracker: a get announces its caller, and answers with 20 other peers at random.
const OFFERED = 20

export default {
  peers: [],
  onGet({ id }) {
    const others = this.peers.filter((peer) => peer !== id)
    if (others.length === this.peers.length) this.peers.push(id)
    const draw = () => others.splice(Math.floor(Math.random() * others.length), 1)[0]
    return Array.from({ length: Math.min(OFFERED, others.length) }, draw)
  },
  onMerge(siblings) {
    this.peers = [...new Set(siblings.flatMap(({ state }) => state.peers))]
  }
}
