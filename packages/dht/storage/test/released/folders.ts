// Data folders as released versions left them. Each commit has a folder here, with the files of
// these:
//
//   closed        objects of all kinds, from a node that was stopped
//   killed        the same, from a node that was killed
//   marked-keys   objects whose keys begin with a byte order mark, from a version that misread them
//                 in its indexes
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'

export const RELEASED_FOLDERS = ['2a835b8', 'e101958'].flatMap((commit) => [
  `${commit}/closed`,
  `${commit}/killed`
])

export function unpackReleased(name: string, folder: string): void {
  for (const file of ['mdb', 'log']) {
    const packed = join(import.meta.dirname, `${name}.${file}.gz`)
    if (existsSync(packed))
      writeFileSync(join(folder, `halley.${file}`), gunzipSync(readFileSync(packed)))
  }
}
