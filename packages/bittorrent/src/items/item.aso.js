// item.aso.js: one item of BEP 44, shared by all gateways. An immutable item (no key) never changes. A mutable item accepts a new value if
// the key's owner has signed it and its sequence number is higher. Readers get the state and must verify it themselves: an item's target
// is a SHA-1 hash, and handlers have only SHA-256.
const LIFETIME_MS = 7_200_000 // from the last put
const RENEW_AFTER_MS = 600_000 // a client puts the same item at eight gateways in a row; only the first put is written

export default {
  replication: { lifetime: LIFETIME_MS },
  v: null, // the value, bencoded
  k: null, // Ed25519 key, 32 bytes
  salt: null,
  seq: null,
  sig: null,
  heardAt: 0, // when it was last put
  onPut() {
    this.heardAt = comet.getSystemTime()
    return this.v instanceof Uint8Array && (this.k === null || isSigned(this)) ? this : null
  },
  onUpdate({ v, k = null, salt = null, seq = null, sig = null, cas }) {
    if (!isSame(k, this.k) || !isSame(salt, this.salt)) return null
    if (isSame(v, this.v) && seq === this.seq) {
      return comet.getSystemTime() - this.heardAt < RENEW_AFTER_MS ? this : this.renewed()
    }
    if (k === null || !(seq > this.seq) || (cas !== undefined && cas !== this.seq)) return null
    if (!isSigned({ v, k, salt, seq, sig })) return null
    this.v = v
    this.seq = seq
    this.sig = sig
    return this.renewed()
  },
  // A lifetime restarts only when its value changes, so it alternates by one millisecond.
  renewed() {
    const { lifetime } = this.replication
    this.heardAt = comet.getSystemTime()
    this.replication = { lifetime: lifetime === LIFETIME_MS ? LIFETIME_MS + 1 : LIFETIME_MS }
    return this
  },
  onDelete: () => false,
  onMerge: (siblings) => siblings.map(({ state }) => state).reduce((a, b) => (isLater(b, a) ? b : a))
}

const isLater = (a, b) => (a.seq === b.seq ? comet.hash(a.v) > comet.hash(b.v) : a.seq > b.seq)

function isSame(a, b) {
  if (a === b) return true
  if (!(a instanceof Uint8Array && b instanceof Uint8Array) || a.length !== b.length) return false
  return a.every((byte, at) => byte === b[at])
}

function isSigned({ v, k, salt, seq, sig }) {
  const salted = salt === null ? '' : `4:salt${salt.length}:`
  const middle = `3:seqi${seq}e1:v`
  const signed = new Uint8Array(salted.length + (salt?.length ?? 0) + middle.length + v.length)
  let at = 0
  const add = (part) => {
    signed.set(part, at)
    at += part.length
  }
  add(bytesOf(salted))
  if (salt !== null) add(salt)
  add(bytesOf(middle))
  add(v)
  return comet.verify(k, signed, sig)
}

const bytesOf = (ascii) => Array.from(ascii, (character) => character.charCodeAt(0))
