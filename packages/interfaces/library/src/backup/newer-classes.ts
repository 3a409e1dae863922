// Finds the classes and workflows that use what release 0.3.0 lacks, for `halley downgrade`.
import { type NewerClass, newerClasses } from '@halley/classes'
import { withStorages } from './folder.ts'

/**
 * Reads the copies of the catalog and of the sources in the data folder of a stopped node (start/class-parts.ts).
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export async function findNewerClasses(folder: string): Promise<NewerClass[]> {
  const found = withStorages([folder], function* ([storage]) {
    yield* newerClasses((name) => {
      const bytes = storage?.read('meta', Buffer.from(`class ${name}`))
      return bytes && Buffer.from(bytes).toString()
    })
  })
  const classes: NewerClass[] = []
  for await (const one of found) classes.push(one)
  return classes
}
