// Reads an experiment's program, the code of its objects, as `halley put --code` does. The compiler
// is loaded only if there is one.
import { readWhole } from '@halley/clock/files'
import type { Value } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'

/** @throws SourceError */
export async function readProgram(path: string, onImport = () => {}): Promise<string> {
  return (await import('@halley/aso')).readObject(path, { onImport })
}

/** The copy for a result folder: the file itself, or its bundle if it imports other files. */
export async function portableProgram(path: string): Promise<Uint8Array> {
  const file = await readWhole(path)
  let hasImports = false
  const code = await readProgram(path, () => {
    hasImports = true
  })
  return hasImports ? Buffer.from(code) : file
}

/**
 * The value of a put to an object with a program: padding of the workload's size. A measuring
 * object gets none, because the padding could overwrite one of its own fields.
 */
export function paddingOf({ collect }: Settings, bytes: number): Value {
  return collect === undefined ? { data: new Uint8Array(bytes) } : {}
}
