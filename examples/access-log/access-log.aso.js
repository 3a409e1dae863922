// access-log.aso.js: logs who read a value, when, and at which node. Each replica logs the reads
// that it answered, and the owner can collect these logs. With `everywhere`, each read is stored at
// all replicas before it is answered.
const KEPT = 100 // reads
const ASKED = 8 // nodes: the homes, and the first ones that replace a home when it is down

export default {
  value: crdt.latest(null),
  everywhere: false,
  owner: '', // a user, or the node through which an unsigned put came
  origin: 0, // tells this object from one that a stranger made under the same key
  log: {}, // time and a random number → the read
  onPut({ id, user }) {
    this.owner = user ?? id
    this.origin = Math.random()
    return this
  },
  async onGet({ id, user, address, payload, object }) {
    if (object === comet.getASOKey()) return local.log ?? [] // asked by this object at another node
    const who = user ?? id
    if (payload?.log)
      return who === this.owner
        ? { everywhere: Object.values(this.log), replicas: await this.gather() }
        : null
    const at = comet.getSystemTime()
    const read = { at, who, address, node: comet.getNodeID() }
    if (this.everywhere) this.log = this.latest({ ...this.log, [`${at} ${Math.random()}`]: read })
    else local.log = [...(local.log ?? []), read].slice(-KEPT)
    return this.value
  },
  async gather() {
    const here = comet.getNodeID()
    const others = (await comet.lookup())
      .slice(0, ASKED)
      .map(({ id }) => id)
      .filter((id) => id !== here)
    const answers = await comet.get(comet.getASOKey(), others)
    // Leave out the nodes that have no copy.
    const heard = answers.filter(({ error }) => error?.code !== 'NOT_FOUND')
    return [
      { node: here, log: local.log ?? [] },
      ...heard.map(({ node, value, error }) => ({ node, log: value ?? error.code }))
    ]
  },
  onMerge(siblings) {
    if (siblings.some(({ state }) => state.origin !== this.origin))
      throw new Error('these are different objects')
    this.log = this.latest(Object.assign({}, ...siblings.map(({ state }) => state.log)))
    return this
  },
  latest(log) {
    return Object.fromEntries(
      Object.entries(log)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .slice(-KEPT)
    )
  },
  onUpdate(incoming, { id, user }) {
    if ((user ?? id) !== this.owner) return null
    this.value = incoming?.value
    return this
  },
  onDelete({ id, user }) {
    return (user ?? id) === this.owner
  }
}
