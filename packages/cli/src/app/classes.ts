// The class side of `halley dev` for an application (serve.ts): finds the project's classes, deploys them, and deploys each again when one
// of its files is saved.
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Classes } from 'halley'
import { latestVersion, nameOfFile, showWarnings } from '../classes.ts'
import { CliError } from '../errors.ts'
import { readText } from '../files.ts'
import { printableLine } from '../print.ts'
import { Saves, savedCode } from '../trial/saved-code.ts'

export interface Project {
  /** The project's folder, which holds the web page. */
  readonly folder: string
  /** The files of the classes. If empty, every class directly in the folder is deployed, including those created later. */
  readonly files: readonly string[]
}

interface Reports {
  onDeployed(line: string): void
  onError(error: unknown): void
}

/** Decides from the text alone, because a class with a syntax error cannot be compiled. */
export function exportsClass(text: string): boolean {
  const [, name] = /^\s*export\s+default\s+(\w+)/m.exec(text) ?? []
  return (
    name === 'class' ||
    (name !== undefined && new RegExp(`^\\s*(?:export\\s+)?class\\s+${name}\\b`, 'm').test(text))
  )
}

export async function classFilesIn(folder: string): Promise<string[]> {
  const scripts = (await readdir(folder)).filter((name) => /^[^.].*(?<!\.test|\.d)\.m?[jt]s$/i.test(name))
  const found: string[] = []
  for (const file of scripts.sort().map((name) => join(folder, name))) {
    if (await mayHoldClass(file)) found.push(file)
  }
  return found
}

/** A file in another encoding, or one that cannot be read, counts too: its deploy then tells the author what is wrong. */
async function mayHoldClass(file: string): Promise<boolean> {
  try {
    return exportsClass(await readText(file).catch(() => readFile(file, 'latin1')))
  } catch (error) {
    // An editor may be replacing the file. The next scan then finds it.
    const { code } = error as NodeJS.ErrnoException
    return code !== 'ENOENT' && code !== 'EISDIR'
  }
}

/** Resolves when each class has been deployed once, or its error has been reported. */
export async function keepDeployed(
  { folder, files }: Project,
  classes: Classes,
  { onDeployed, onError }: Reports
): Promise<{ stop(): Promise<void> }> {
  const end = new AbortController()
  const followed = new Set<string>()
  const fileByName = new Map<string, string>()
  const running: Promise<void>[] = []

  const deploy = async (file: string, code: string | CliError): Promise<void> => {
    if (code instanceof CliError) throw code
    const name = nameOfFile(file)
    if (name === undefined || (fileByName.get(name) ?? file) !== file) {
      const why = name ? `${fileByName.get(name)} has it already` : 'use ASCII letters, digits, - and _'
      throw new CliError('FILE_INVALID', `${file} cannot give a class its name: ${why}`, { file })
    }
    fileByName.set(name, file)
    const view = await classes.deploy(name, { code })
    const opened = view.newMethods?.length ? `; clients can now call ${view.newMethods.join(', ')}` : ''
    onDeployed(printableLine(`deployed ${file} as ${name}, version ${latestVersion(view)}${opened}`))
    for (const line of showWarnings(view.warnings)) onDeployed(line)
  }
  const follow = (file: string): Promise<void> => {
    const first = Promise.withResolvers<void>()
    const redeploy = async (): Promise<void> => {
      for await (const code of savedCode(file, end.signal)) {
        await deploy(file, code).catch(onError)
        first.resolve()
      }
    }
    followed.add(file)
    running.push(redeploy().catch(onError).finally(first.resolve))
    return first.promise
  }
  const followNew = async (): Promise<void> => {
    for (const file of files.length > 0 ? files : await classFilesIn(folder))
      if (!followed.has(file)) await follow(file)
  }
  const scan = async (saves: Saves): Promise<void> => {
    for (await saves.next(); !end.signal.aborted; await saves.next()) await followNew()
  }

  const saves = new Saves(end.signal)
  saves.ofAnyFile = true
  saves.watch(join(folder, 'package.json'))
  await followNew()
  running.push(scan(saves).catch(onError))
  return {
    stop: async () => {
      end.abort()
      saves.end()
      await Promise.all(running)
    }
  }
}
