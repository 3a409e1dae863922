// Writes more changes than the database takes in one batch, by splitting them. The batches are
// written in order, and are not atomic together.
import type { Change, Storage } from '@halley/storage'

const BATCH = { changes: 1_000, bytes: 8 * 1024 * 1024 }

/** Resolves to the number of changes. */
export async function writeInBatches(
  storage: Pick<Storage, 'write'>,
  changes: Iterable<Change>
): Promise<number> {
  const batch: Change[] = []
  let [count, bytes] = [0, 0]
  for (const change of changes) {
    count++
    bytes += change.value?.length ?? 0
    if (batch.push(change) < BATCH.changes && bytes < BATCH.bytes) continue
    await storage.write(batch.splice(0))
    bytes = 0
  }
  await storage.write(batch)
  return count
}
