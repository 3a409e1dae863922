// replica-monitor.aso.js: records which nodes have held the object, and who read it there. Every
// ten minutes, one replica asks the others.
const ASKED = 8 // nodes: the homes, and the first ones that replace a home when it is down

export default {
  value: null,
  everyMs: 600_000,
  // node → when it was first and last seen with a copy, and each reader's number of reads there
  replicas: {},
  onPut() {
    comet.setTimer('visit', { every: this.everyMs })
    return this
  },
  onGet({ id, payload, object }) {
    if (payload === 'replicas') return this.replicas
    local.readers ??= {}
    if (object === comet.getASOKey()) return local.readers // asked by another replica
    local.readers[id] = (local.readers[id] ?? 0) + 1
    return this.value
  },
  async onTimer() {
    const here = comet.getNodeID()
    const others = (await comet.lookup())
      .slice(0, ASKED)
      .map(({ id }) => id)
      .filter((id) => id !== here)
    const answers = await comet.get(comet.getASOKey(), others)
    const now = comet.getSystemTime()
    for (const { node, value } of [{ node: here, value: local.readers ?? {} }, ...answers])
      if (value !== undefined)
        this.replicas[node] = {
          first: this.replicas[node]?.first ?? now,
          last: now,
          readers: value
        }
  },
  onMerge(siblings) {
    for (const { state } of siblings)
      for (const [node, seen] of Object.entries(state.replicas)) {
        const known = this.replicas[node] ?? seen
        const latest = seen.last > known.last ? seen : known
        this.replicas[node] = { ...latest, first: Math.min(seen.first, known.first) }
      }
    return this
  },
  onUpdate(incoming) {
    this.value = incoming?.value
    return this
  }
}
