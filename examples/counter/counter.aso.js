// counter.aso.js: a counter that works on both sides of a split network, and has the right sum
// afterwards (a PN-counter). Each replica keeps its own share of the count in `local`. A share only
// grows, so a merge takes the larger value of each.
const MOST = 1e9 // in one put, so that a single put cannot fill the counter

const sum = (shares) => Object.values(shares).reduce((total, share) => total + share, 0)

export default {
  ups: {}, // name of a share → its sum
  downs: {},
  onUpdate(incoming) {
    const add = incoming?.add
    if (!Number.isInteger(add) || Math.abs(add) > MOST) return null
    local.name ??= Math.random().toString(36).slice(2)
    const side = add < 0 ? 'downs' : 'ups'
    local[side] = (local[side] ?? 0) + Math.abs(add)
    this[side][local.name] = local[side]
    return Number.isSafeInteger(sum(this[side])) ? this : null // larger sums would be rounded
  },
  onGet() {
    return sum(this.ups) - sum(this.downs)
  },
  onMerge(siblings) {
    for (const { state } of siblings)
      for (const side of ['ups', 'downs'])
        for (const [name, share] of Object.entries(state[side]))
          this[side][name] = Math.max(share, this[side][name] ?? 0)
    return this
  }
}
