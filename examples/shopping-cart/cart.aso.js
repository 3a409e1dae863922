// cart.aso.js: Dynamo's shopping cart. An item can be added on either side of a split, and no merge
// loses it. A removal only removes items that its replica has seen. Each added item has a random
// tag. The tags of removed items are kept, so that a merge does not bring them back.
export default {
  items: {}, // tag → item
  removed: {}, // tag → true
  onUpdate({ add, remove }) {
    if (add !== undefined && (typeof add !== 'string' || add.length > 100)) return null
    if (add !== undefined) this.items[`${Math.random()}`] = add
    for (const [tag, item] of Object.entries(this.items)) {
      if (item !== remove) continue
      delete this.items[tag]
      this.removed[tag] = true
    }
    return this
  },
  onGet() {
    return [...new Set(Object.values(this.items))].sort()
  },
  onMerge(siblings) {
    const removed = Object.assign({}, ...siblings.map(({ state }) => state.removed))
    const items = Object.assign({}, ...siblings.map(({ state }) => state.items))
    for (const tag of Object.keys(removed)) delete items[tag]
    return { items, removed }
  }
}
