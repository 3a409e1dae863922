// The commands that create a project:
//
//   halley init        an application, with a class, a page and a test
//   halley init NAME   a single object and its test
//   halley lab init    a protocol and experiments
//
// The files are copies of those in `packages/tools/cli/template`, under the new name.
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { CliError, type Command, columns, OWNER_FILE, quoted, type Terminal } from '@halley/cli-kit'
import { InvalidArgumentError } from 'commander'
import { halleyFor, install, isInstalled } from './init-dependencies.ts'

const NAME = /^[a-z][a-z0-9-]{0,40}$/

/** The name in the template of an application. */
const APP = 'halley-app'
/** The name in the template of a lab. */
const LAB = 'halley-lab'

/** The files that the template with React takes from the plain one: the class and its test. */
const SHARED = ['board.test.ts', 'board.ts']

type Kind = 'app' | 'react' | 'object' | 'lab'

export function addInit(program: Command, terminal: Terminal): void {
  program
    .command('init')
    .description(
      'Create a new project. By default, it is an application with a class, a web page and a test. If you give a name without --app, it is a single object with a test.'
    )
    .argument(
      '[name]',
      `folder to create; a single object is named after it (default: ${APP})`,
      folderArgument
    )
    .option('--app', 'create an application in the named folder')
    .option('--react', 'create an application whose page uses React and Vite')
    .withJson()
    .examples(
      'halley init',
      'halley init shop --react',
      'halley init shop --app',
      'halley init counter'
    )
    .action(
      async (path: string | undefined, { json = false, app, react }: Record<string, boolean>) => {
        await init(
          path ?? APP,
          react ? 'react' : app || path === undefined ? 'app' : 'object',
          json,
          terminal
        )
      }
    )
}

export function addLabInit(lab: Command, terminal: Terminal): void {
  lab
    .command('init')
    .description(
      'Create a project for designing your own DHT protocol. The project contains a starter protocol, an experiment that measures it, and Coral as a worked example.'
    )
    .argument('[name]', `folder to create (default: ${LAB})`, folderArgument)
    .withJson()
    .examples('halley lab init', 'halley lab init symphony')
    .action((path: string | undefined, { json = false }: { json?: boolean }) =>
      init(path ?? LAB, 'lab', json, terminal)
    )
}

async function init(path: string, kind: Kind, json: boolean, terminal: Terminal): Promise<void> {
  const made = await scaffold(path, kind)
  const print = json ? () => {} : terminal.out
  print(show(made))
  if (!(await isInstalled(made.folder))) {
    print('installing its packages …')
    await install(made.folder)
  }
  terminal.out(json ? JSON.stringify(made) : nextSteps(made, kind))
}

function folderArgument(path: string): string {
  if (NAME.test(basename(resolve(path)))) return path
  throw new InvalidArgumentError(
    'The name may have lower-case letters, digits and dashes, and begins with a letter.'
  )
}

function show({ folder, files }: Scaffold): string {
  // ABOUT lists a file by its path, by what follows the project's name (`.aso.ts`), or by its
  // folder.
  const about = (file: string) =>
    ABOUT[file] ?? ABOUT[file.replace(basename(folder), '')] ?? ABOUT[dirname(file)] ?? ''
  return `made ${shortPath(folder)}\n${columns(files.map((file) => [file, about(file)]))}`
}

function nextSteps({ folder }: Scaffold, kind: Kind): string {
  const enter = `try it:\n  cd ${quoted(shortPath(folder))}`
  if (kind === 'react') return `${enter}\n  npm run dev\n  npm test`
  const start = `${enter}\n  npx halley`
  if (kind === 'app') return `${start} dev\n  npm test`
  if (kind === 'lab') return `${start} lab run experiment.yaml`
  const other = 'For an application with a class and a page, add --app.'
  return `${start} try ${basename(folder)}.aso.ts --watch\n  npm test\n${other}`
}

/** The path relative to the working directory, if it is below that. */
function shortPath(path: string): string {
  const way = relative('', path)
  return way.startsWith('..') ? path : way
}

/** What the command prints beside each file that it has made. */
const ABOUT: Readonly<Record<string, string>> = {
  'board.ts': 'the class',
  'board.test.ts': 'its test',
  'index.html': 'the page',
  'src/app.tsx': 'its component',
  'src/client.ts': 'connects it to the nodes',
  'vite.config.ts': 'starts the nodes with Vite',
  'page.ts': 'the script of the page',
  'public/index.html': 'the page',
  'public/halley.json': 'the nodes and the token of the page in production',
  '.aso.ts': 'the object',
  '.test.ts': 'its test',
  'protocol.ts': 'Kademlia with one rule changed',
  'experiment.yaml': 'compares it with Kademlia',
  'run.ts': 'does that from a program',
  'coral/coral.ts': 'a whole protocol',
  'coral/crowd.yaml': 'measures it under a flash crowd',
  'coral/levels.yaml': 'measures its clusters',
  'README.md': 'the commands for them',
  'package.json': 'dependencies and npm scripts',
  'tsconfig.json': 'for your editor, and `npm run types`',
  [OWNER_FILE]: 'the key that owns its classes on an open network; keep a copy',
  '.gitignore': 'files that git ignores',
  vendor: 'the copy of Halley that the project installs'
}

interface Scaffold {
  readonly folder: string
  /** Paths of the files, from the folder. */
  readonly files: readonly string[]
}

const TEMPLATE = fileURLToPath(new URL('../../template', import.meta.url))

/**
 * Makes the project. Existing files are never changed.
 * @throws CliError NAME_TAKEN, FILE_UNREADABLE, INSTALL_FAILED
 */
async function scaffold(path: string, kind: Kind): Promise<Scaffold> {
  const folder = resolve(path)
  await makeFolder(path, folder)
  const name = basename(folder)
  // `shopping-cart` becomes `ShoppingCart`.
  const type = name.replace(/(?:^|-)(.)/g, (_, first: string) => first.toUpperCase())
  const { version, copy } = await halleyFor(folder).catch(async (error: unknown) => {
    // The folder is new, and would block another attempt.
    await rm(folder, { recursive: true })
    throw error
  })
  const files: string[] = []
  const template = join(TEMPLATE, kind)
  const entries = await readdir(template, { recursive: true, withFileTypes: true })
  const sources = entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
  const shared = kind === 'react' ? SHARED.map((file) => join(TEMPLATE, 'app', file)) : []
  for (const source of [...shared, ...sources.sort()]) {
    const file = relative(TEMPLATE, source).split(sep).slice(1).join('/')
    // The template has no dot in the name, because npm leaves .gitignore out of packages.
    files.push(file.replace('tally', name).replace('gitignore', '.gitignore'))
    // The template's object is called `tally`, and its type `Tally`. Both get the project's name,
    // in keys, file names, commands and code.
    const content = (await readFile(source, 'utf8'))
      .replace(kind === 'lab' ? LAB : APP, name)
      .replaceAll(/['"]tally['"]|tally\.|put tally|get tally|deploy tally|# tally/g, (use) =>
        use.replace('tally', name)
      )
      .replaceAll('Tally', type)
      .replace('"halley-dht": "*"', () => `"halley-dht": ${JSON.stringify(version)}`)
    const target = join(folder, files.at(-1) as string)
    await mkdir(dirname(target), { recursive: true })
    await writeFile(target, content, { flag: 'wx' })
  }
  if (kind === 'app' || kind === 'react') {
    const { createOperatorKey } = await import('halley')
    await writeFile(join(folder, OWNER_FILE), createOperatorKey().privateKey, {
      mode: 0o600,
      flag: 'wx'
    })
    files.push(OWNER_FILE)
  }
  return { folder, files: copy === undefined ? files : [...files, copy] }
}

async function makeFolder(path: string, folder: string): Promise<void> {
  try {
    await mkdir(dirname(folder), { recursive: true })
    await mkdir(folder)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'EEXIST')
      throw new CliError(
        'NAME_TAKEN',
        `${path} already exists; nothing was changed`,
        { path },
        error
      )
    throw new CliError('FILE_UNREADABLE', `cannot make ${path}: ${message}`, { path }, error)
  }
}
