// Collects the licences of the libraries in a bundle, which have to come with their code.
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

/** Writes LICENSES.txt into the folder. `modules` are the paths of the bundle's sources. */
export async function saveLicences(folder: string, modules: string[]): Promise<void> {
  const libraries = new Set(
    modules.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [])
  )
  const texts = []
  for (const library of [...libraries].sort())
    for (const name of await readdir(library))
      if (/^(?:licen[cs]e|notice)/i.test(name))
        texts.push(
          `── ${library.split('node_modules/').at(-1)}\n\n${await readFile(join(library, name), 'utf8')}`
        )
  await writeFile(join(folder, 'LICENSES.txt'), texts.join('\n\n'))
}
