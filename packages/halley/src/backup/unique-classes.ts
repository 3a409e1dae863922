// Finds the classes with a unique index, for `halley downgrade`. Release 0.3.0 cannot read such a definition. It would drop all indexes of
// the class, and accept duplicates.
import { classesWithUniqueIndexes } from '@halley/classes'
import { withStorages } from './folder.ts'

/**
 * Their names, by the copy of the catalog in the data folder of a stopped node (start/class-parts.ts).
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export async function findUniqueClasses(folder: string): Promise<string[]> {
  const found = withStorages([folder], function* ([storage]) {
    const cached = storage?.read('meta', Buffer.from('class catalog'))
    if (cached !== undefined) yield* classesWithUniqueIndexes(Buffer.from(cached).toString())
  })
  const names: string[] = []
  for await (const name of found) names.push(name)
  return names
}
