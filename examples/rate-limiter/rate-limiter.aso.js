// rate-limiter.aso.js: limits the requests of each caller with a token bucket. The buckets are in
// `local`, so each get is answered by one replica without a write to the others.
const MOST = 200 // buckets

export default {
  perSecond: 1,
  burst: 5,
  onGet({ id, user, payload }) {
    const { who = user ?? id, cost = 1 } = payload ?? {}
    if (!Number.isInteger(cost) || cost < 1 || cost > this.burst) return { allowed: false }
    const now = comet.getSystemTime()
    local.buckets = this.notFull(local.buckets ?? {}, now)
    // A hash is short, and never a name like __proto__.
    const name = comet.hash(JSON.stringify([user, who])).slice(0, 32)
    const tokens = this.filled(local.buckets[name], now)
    if (tokens < cost)
      return { allowed: false, retryMs: Math.ceil(((cost - tokens) / this.perSecond) * 1000) }
    if (!(name in local.buckets) && Object.keys(local.buckets).length >= MOST)
      return { allowed: false }
    local.buckets[name] = [tokens - cost, now]
    return { allowed: true, left: Math.floor(tokens - cost) }
  },
  filled(bucket, now) {
    if (bucket === undefined) return this.burst
    const [tokens, at] = bucket
    return Math.min(this.burst, tokens + (Math.max(0, now - at) / 1000) * this.perSecond)
  },
  // A full bucket can be dropped, because a caller without a bucket begins with a full one.
  notFull(buckets, now) {
    if (Object.keys(buckets).length < MOST) return buckets
    return Object.fromEntries(
      Object.entries(buckets).filter(([, bucket]) => this.filled(bucket, now) < this.burst)
    )
  }
}
