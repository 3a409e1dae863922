// Reads the JavaScript engine: the build of QuickJS that quickjs-emscripten would load. The console
// has a browser's version of this file.
//
// The library's own instance of the engine cannot be used, because the sandbox rewrites the binary
// first and gives it imports of its own. So the library's loader is stopped as soon as it reveals
// the file's path.
import { readFile } from 'node:fs/promises'

/** The bytes of the installed interpreter. */
export async function readInterpreter(): Promise<Uint8Array> {
  const { RELEASE_SYNC } = await import('quickjs-emscripten')
  const imported = await RELEASE_SYNC.importModuleLoader()
  if (typeof imported !== 'function')
    throw new TypeError('quickjs-emscripten has no loader for its engine')
  const path = await new Promise<string>((resolve, reject) => {
    const locateFile = (file: string, folder: string): never => {
      resolve(folder + file)
      throw new Error('the file is found')
    }
    imported({ locateFile }).catch(reject)
  })
  return readFile(path)
}
