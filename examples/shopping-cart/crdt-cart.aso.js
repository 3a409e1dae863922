// crdt-cart.aso.js: Dynamo's shopping cart. An item can be added on either side of a split, and no
// merge loses it. A removal only removes what its side has seen.
export default {
  items: crdt.set(),
  onUpdate({ add, remove }) {
    if (add !== undefined && (typeof add !== 'string' || add.length > 100)) return null
    if (add !== undefined) this.items.add(add)
    this.items.delete(remove)
  },
  onGet() {
    return [...this.items].sort()
  }
}
