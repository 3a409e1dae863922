// recursive-get.aso.js: a folder whose entries are the keys of other folders. A get with a path
// goes from object to object. The code has to be signed, because the object gets other keys.
export default {
  entries: crdt.map(crdt.latest('')), // name → key
  value: crdt.latest(null),
  async onGet({ payload }) {
    const [name, ...rest] = payload ?? []
    if (name === undefined) return { value: this.value }
    if (!this.entries.has(name)) return { missing: name }
    try {
      return (await comet.get(this.entries.get(name), undefined, rest)) ?? { missing: name }
    } catch ({ code }) {
      return { missing: name, because: code }
    }
  },
  onUpdate(incoming) {
    const { name, key, value } = incoming ?? {}
    if (value !== undefined) this.value = value
    if (key === null) this.entries.delete(name)
    else if (key !== undefined) this.entries.set(name, key)
    return this
  }
}
