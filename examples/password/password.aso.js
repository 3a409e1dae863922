// password.aso.js: a secret that only clients with the password can read, change or delete.
export default {
  salt: '',
  hash: '',
  secret: null,
  origin: '', // tells this object from one that a stranger made under the same key
  onPut() {
    const { password } = this
    delete this.password
    this.origin = comet.hash(`${Math.random()} ${this.salt}`)
    return this.lock(password)
  },
  onGet({ payload }) {
    return this.opens(payload) ? this.secret : null
  },
  onUpdate(incoming) {
    if (!this.opens(incoming?.password)) return null
    if (incoming.secret !== undefined) this.secret = incoming.secret
    return incoming.next === undefined ? this : this.lock(incoming.next)
  },
  onDelete({ payload }) {
    return this.opens(payload)
  },
  onMerge(siblings) {
    if (siblings.some(({ state }) => state.origin !== this.origin))
      throw new Error('these are different objects')
    // Each sibling was made with the password.
    return siblings.reduce((a, b) => (b.writtenAt >= a.writtenAt ? b : a)).state
  },
  lock(password) {
    if (typeof password !== 'string' || password === '') return null
    this.salt = comet.hash(this.salt + Math.random())
    this.hash = comet.hash(this.salt + password)
    return this
  },
  opens(offered) {
    return typeof offered === 'string' && comet.hash(this.salt + offered) === this.hash
  }
}
