// Finds the classes and workflows that use what release 0.3.0 lacks, for `halley downgrade`.
import { type NewerClass, newerClasses } from '@halley/classes'
import { withStorage } from './folder.ts'

/**
 * Reads the copies of the catalog and of the sources in the data folder of a stopped node (start/class-parts.ts).
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function findNewerClasses(folder: string): Promise<NewerClass[]> {
  return withStorage(folder, (storage) => [
    ...newerClasses((name) => {
      const bytes = storage.read('meta', Buffer.from(`class ${name}`))
      return bytes && Buffer.from(bytes).toString()
    })
  ])
}
