// A bucket of a topic: the latest signed entry of up to 32 peers. An entry with an empty body is a withdrawal. It stays until every earlier
// announcement of that peer has expired, so that none can be replayed. There is no onGet, because readers verify the entries themselves.
//
// The hash of this file is part of each bucket's key. If one byte changes, programs of different releases no longer find each other.
const CAPACITY = 32
const MINUTE = 60_000
const LIFETIME = 15 * MINUTE

export default {
  source: 'public',
  entries: [],
  spillsUntil: 0, // until this time, readers also look into the bucket's children

  onPut() {
    comet.setTimer('expire', { every: LIFETIME })
    return { source: 'public', entries: [], spillsUntil: 0 } // the creator does not choose the state
  },

  onUpdate(entry) {
    const now = Date.now()
    if (!isWellFormed(entry)) return null
    const { peer, at, body, signature } = entry
    if (at <= now - LIFETIME || at > now + 5 * MINUTE) return comet.answer('untimely')
    const known = this.entries.find((one) => one.peer === peer)
    if (known?.at >= at) return comet.answer(known.signature === signature ? 'stored' : 'untimely')
    const others = this.entries.filter((one) => one !== known && one.at > now - LIFETIME)
    if (known === undefined && others.length >= CAPACITY) {
      if (this.spillsUntil < now + 60 * MINUTE) this.spillsUntil = now + 70 * MINUTE
      return comet.answer('full')
    }
    if (!comet.verify(peer, `${comet.getASOKey()} ${at} ${body}`, signature)) return null
    this.entries = [...others, { peer, at, body, signature }]
    comet.answer('stored')
  },

  // Both sides of a partition may have filled the bucket. Twice the capacity still fits the limit of a state.
  onMerge(siblings) {
    const latest = new Map(this.entries.map((entry) => [entry.peer, entry]))
    for (const { state } of siblings) {
      this.spillsUntil = Math.max(this.spillsUntil, state.spillsUntil)
      for (const entry of state.entries) {
        const known = latest.get(entry.peer)
        if (known === undefined ? latest.size < 2 * CAPACITY : known.at < entry.at)
          latest.set(entry.peer, entry)
      }
    }
    this.entries = [...latest.values()]
  },

  onTimer() {
    const now = Date.now()
    if (this.spillsUntil <= now && this.entries.every(({ at }) => at <= now - LIFETIME)) comet.deleteSelf()
  },

  onDelete: () => false
}

// A key has only one spelling in lower-case hex, so a replay cannot pass for another peer's entry.
function isWellFormed(entry) {
  const matches = (text, pattern) => typeof text === 'string' && pattern.test(text)
  return (
    Number.isSafeInteger(entry?.at) &&
    matches(entry.peer, /^[0-9a-f]{64}$/) &&
    matches(entry.signature, /^[0-9a-f]{128}$/) &&
    typeof entry.body === 'string' &&
    entry.body.length <= 1024 &&
    !/[^ -~]/.test(entry.body)
  )
}
