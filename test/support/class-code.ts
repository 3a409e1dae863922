// Compiles the text of a class, as `halley deploy` does with a file.
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readObject } from '@halley/aso'

export async function classCode(text: string, packages?: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'halley-class-'))
  try {
    if (packages !== undefined) await symlink(packages, join(folder, 'node_modules'), 'junction')
    await writeFile(join(folder, 'class.ts'), text)
    return await readObject(join(folder, 'class.ts'))
  } finally {
    await rm(folder, { recursive: true })
  }
}

/**
 * A counter whose `edition()` tells its code from that of other versions.
 * @param members further members of the class
 */
export function counterCode(edition: number, members = ''): Promise<string> {
  return classCode(`export default class Counter {
    count = 0
    add(by: number = 1) { return this.count += by }
    read() { return this.count }
    edition() { return ${edition} }
    ${members}
  }`)
}

/** Members that make a counter always-writable. Concurrent versions keep the higher count. */
export const MERGING =
  'onMerge(siblings) { this.count = Math.max(...siblings.map(({ state }) => state.count)) }'

export interface Counter {
  add(by?: number): number
  read(): number
  edition(): number
}

/** The same as `classCode`, for a text that imports the packages of this repository. */
export const codeWithPackages = (text: string): Promise<string> => classCode(text, PACKAGES)

const PACKAGES = join(import.meta.dirname, '../../node_modules')
