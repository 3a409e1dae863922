// lifetimes.aso.js: measures how long nodes stay in the network. Each replica records every ten
// minutes which nodes are near the key. Every hour, one replica collects the records of all.
const KEPT = 8 // periods per node
const NODES = 100 // nodes whose periods are kept: those seen most recently
const ASKED = 8 // nodes: the homes, and the first ones that replace a home when it is down

export default {
  everyMs: 600_000,
  collectMs: 3_600_000,
  collected: 0, // when the last collection began
  nodes: {}, // id → periods in which it was seen, as [first, last]
  onPut() {
    comet.setTimer('look', { every: this.everyMs, on: 'replica' })
    comet.setTimer('collect', { every: this.collectMs })
    return this
  },
  async onTimer({ name }) {
    const now = comet.getSystemTime()
    const neighbours = (await comet.lookup()).map(({ id }) => id)
    if (name === 'collect') return await this.collect(neighbours, now)
    local.nodes ??= {}
    for (const id of neighbours) this.add(local.nodes, id, [now, now])
  },
  async collect(neighbours, now) {
    const here = comet.getNodeID()
    const others = neighbours.slice(0, ASKED).filter((id) => id !== here)
    const answers = await comet.get(comet.getASOKey(), others, this.collected)
    for (const { value } of [{ value: this.since(this.collected) }, ...answers])
      for (const [id, periods] of value ?? [])
        for (const period of periods) this.add(this.nodes, id, period)
    this.collected = now
  },
  // The records of this replica that end later than two intervals before the last collection.
  // Earlier ones were collected then.
  since(at) {
    const from = at - 2 * this.everyMs
    const recent = ([id, periods]) => [id, periods.filter(([, last]) => last > from)]
    return Object.entries(local.nodes ?? {}).map(recent)
  },
  onGet({ object, payload }) {
    return object === comet.getASOKey() ? this.since(payload) : this.nodes
  },
  onMerge(siblings) {
    for (const { state } of siblings)
      for (const [id, periods] of Object.entries(state.nodes))
        for (const period of periods) this.add(this.nodes, id, period)
    return this
  },
  // Adds a period in which a node was seen, and joins it with its neighbours if no record is
  // missing between them. Timers may be late by half an interval.
  add(nodes, id, [first, last]) {
    nodes[id] ??= []
    const periods = nodes[id]
    const slack = 1.5 * this.everyMs
    let at = periods.length
    while (at > 0 && periods[at - 1][1] + slack >= first) at--
    let end = at
    for (; end < periods.length && periods[end][0] <= last + slack; end++) {
      first = Math.min(first, periods[end][0])
      last = Math.max(last, periods[end][1])
    }
    periods.splice(at, end - at, [first, last])
    if (periods.length > KEPT) periods.shift()
    this.forget(nodes)
  },
  forget(nodes) {
    const ids = Object.keys(nodes)
    if (ids.length <= NODES) return
    delete nodes[ids.reduce((a, b) => (nodes[b].at(-1)[1] < nodes[a].at(-1)[1] ? b : a))]
  }
}
