// feed.aso.js: the ordered object that numbers the entries of the trackers' feed (feed.ts). Each
// batch is a row, under the position of its last entry. Gateways read the rows directly.
const batches = comet.rows.within('batch/')
/** For each source, the number of its last entry that is in the feed. */
const sources = comet.rows.within('source/')

/** What a row takes besides its entries. */
const ROW_BYTES = 100

export default {
  length: 0,
  bytes: 0,
  // A batch is appended only if its sender knows how far the source has got, so a batch that is
  // sent twice is appended once.
  onUpdate({ source, batch }) {
    if (typeof source !== 'string') return null
    if (batch !== undefined && batch.after === (sources.get(source) ?? 0)) {
      this.length += batch.count
      this.bytes += ROW_BYTES + batch.entries.length
      batches.put(String(this.length).padStart(16, '0'), batch.entries)
      sources.put(source, batch.last)
      this.trim(batch.keptBytes)
    }
    comet.answer(sources.get(source) ?? 0)
  },
  trim(keptBytes) {
    while (this.bytes > keptBytes)
      for (const { key, value } of batches.list({ limit: 10 })) {
        if (this.bytes <= keptBytes) return
        batches.delete(key)
        this.bytes -= ROW_BYTES + value.length
      }
  },
  onDelete: () => false
}
