// The page of a project, for `halley deploy` (docs/build/pages.md): builds it, reads its folder,
// and cuts the files into pieces. release.ts uploads the pieces that the cluster lacks.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readdir, realpath, stat } from 'node:fs/promises'
import { delimiter, join, resolve, sep } from 'node:path'
import { checkPageSize, PAGE_LIMITS, type PageFile, parsePageFiles } from '@halley/class-model'
import { CliError } from '@halley/cli-kit'
import { readWhole } from '@halley/clock/files'
import { sha256 } from '@halley/model'
import { settingsOf, textOf } from '../files.ts'
import { HASHED_FILE } from '../vite/hashed-files.ts'
import { type Contents, layOut } from './page-layout.ts'

export interface Page {
  readonly files: readonly PageFile[]
  /** The hash by which a release names the page. */
  readonly hash: string
  /** The contents of the files, cut into pieces, by the hash of each piece. */
  readonly pieces: ReadonlyMap<string, Buffer>
  /** Warnings for the page's author. */
  readonly notes: readonly string[]
}

/**
 * Builds the project's web page, and reads its files. Resolves to undefined if the project has no
 * page.
 * @throws CliError BUILD_FAILED, FILE_INVALID, FILE_UNREADABLE; ModelError VALUE_TOO_LARGE,
 *   REQUEST_INVALID
 */
export async function buildPage(project: string): Promise<Page | undefined> {
  const { page, build, base } = await settingsOf(project)
  if (page === undefined) return undefined
  if (build !== undefined) await run(build, project)
  const folder = join(project, page)
  const invalid = (why: string) =>
    new CliError('FILE_INVALID', `the page's folder ${folder} ${why}; nothing was deployed`, {
      file: folder
    })
  if (!existsSync(folder))
    throw invalid('does not exist. Build the page first, or name its command in "halley.build"')
  // Everything in the folder becomes public.
  if (['package.json', 'node_modules'].some((name) => existsSync(join(folder, name))))
    throw invalid(
      'is a project, whose sources and secrets would be published. Name the output of its build'
    )
  try {
    const found = await filesIn(folder, await realpath(folder), invalid)
    if (!found.some(({ path }) => path === 'index.html' || path === '200.html'))
      throw invalid('has no index.html')
    checkPageSize(found)
    const built = new Map<string, Buffer>()
    for (const { file, path } of found)
      built.set(path, await readWhole(file, PAGE_LIMITS.fileBytes))
    const { contents, notes } = layOut(built, base, await hashedIn(folder))
    return { ...cut(contents), notes }
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error
    throw new CliError(
      'FILE_UNREADABLE',
      `cannot read the page: ${error.message}`,
      { file: folder },
      error
    )
  }
}

/**
 * Runs a command. Its output goes to standard error, which leaves standard output to the deploy.
 */
async function run(command: string, folder: string): Promise<void> {
  const name = Object.keys(process.env).find((one) => one.toUpperCase() === 'PATH') ?? 'PATH'
  // Puts node_modules/.bin of this folder and all above it on the PATH, as npm does for a script. A
  // workspace's packages lie further up.
  const above = resolve(folder).split(sep)
  const bins = above.map((_, at) =>
    [...above.slice(0, above.length - at), 'node_modules', '.bin'].join(sep)
  )
  const env = { ...process.env, [name]: [...bins, process.env[name]].join(delimiter) }
  const [code, signal] = await once(
    spawn(command, { cwd: folder, env, shell: true, stdio: ['ignore', 2, 2] }),
    'close'
  )
  if (code === 0) return
  const message = `the page's build, ${JSON.stringify(command)}, ended with ${signal ?? `the code ${code}`}; nothing was deployed`
  throw new CliError('BUILD_FAILED', message, { command })
}

interface Found extends Pick<PageFile, 'path' | 'bytes'> {
  readonly file: string
}

/**
 * Lists the files of the page. Hidden ones, such as `.env` and `.DS_Store`, are left out, except
 * for `.well-known`.
 */
async function filesIn(
  folder: string,
  root: string,
  invalid: (why: string) => CliError,
  prefix = ''
): Promise<Found[]> {
  const found: Found[] = []
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    // macOS may store a letter and its accent apart, while a browser sends them as one.
    const [file, path] = [join(folder, entry.name), prefix + entry.name.normalize()]
    if (entry.name.startsWith('.') && path !== '.well-known') continue
    if (entry.isDirectory()) found.push(...(await filesIn(file, root, invalid, `${path}/`)))
    else {
      const about = await stat(file)
      if (!about.isFile() || !(await realpath(file)).startsWith(root + sep))
        throw invalid(`has ${path}, which is neither a file nor a link to one of its files`)
      found.push({ file, path, bytes: about.size })
    }
  }
  return found
}

/** The files that the Vite plugin has listed as having a hash in their names. */
async function hashedIn(folder: string): Promise<string[]> {
  const list = await textOf(join(folder, HASHED_FILE))
  return list?.normalize().split(/\r?\n/) ?? []
}

function cut(contents: Contents): Omit<Page, 'notes'> {
  const pieces = new Map<string, Buffer>()
  const listed: PageFile[] = []
  for (const [path, bytes] of contents) {
    const hashes: string[] = []
    for (let at = 0; at < bytes.length; at += PAGE_LIMITS.pieceBytes) {
      const piece = bytes.subarray(at, at + PAGE_LIMITS.pieceBytes)
      hashes.push(sha256(piece))
      pieces.set(hashes.at(-1) as string, piece)
    }
    listed.push({ path, bytes: bytes.length, pieces: hashes })
  }
  const files = parsePageFiles(listed)
  return { files, hash: sha256(JSON.stringify(files)), pieces }
}
