// The keys and the code that the network fuzzer's requests use. All protocols share a few keys at a
// time, so that what one of them stores is read by the others.
import type { Turn } from './session.ts'

/** The keys change with the round, because odd writes soon fill an object with siblings. */
export function keyIn({ random, round }: Turn): string {
  return `k${round % 100}-${random.below(6)}`
}

export const SOURCES = [
  'export default { n: 0, onGet(caller) { this.n++; return caller.payload ?? this.n } }',
  'export default { onUpdate(other) { return other }, onMerge([first]) { return first } }',
  'export default { onGet(caller) { comet.log(caller); return caller }, onDelete() { throw new Error("no") } }',
  'export default { source: "public", onTimer() { this.at = Date.now() } }',
  'export default { async onGet() { return comet.get(comet.getASOKey(), (await comet.lookup()).map(({ id }) => id)) } }',
  'export default { replication: { n: 2, lifetime: "1m" }, selectReplicas(nodes) { return nodes } }'
]

export const VALUES: readonly unknown[] = [
  'text',
  { list: [1, 2.5, null], nested: { flag: true } },
  { $bytes: 'aGk=' },
  { $bigint: '248480010225057793' },
  { $date: '2030-01-01T00:00:00.000Z' }
]
