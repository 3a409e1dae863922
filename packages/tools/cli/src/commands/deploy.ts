// halley deploy: deploys the classes, workflows and page of a project, or the classes in the named
// files. packages/tools/project has the steps.
//
// halley deploy KEY FILE: gives a single object new code.
//
// Both keep the stored state.
import { existsSync, statSync } from 'node:fs'
import { extname } from 'node:path'
import {
  askAsOwner,
  type Command,
  checkOwner,
  classArgument,
  hasCode,
  keyArgument,
  latestVersion,
  type OwnedOptions,
  pinArgument,
  plural,
  printValue,
  printWarning,
  quoted,
  readCode,
  refuseFileAsKey,
  showClass,
  showWarnings,
  type Terminal,
  warnOfStall,
  withQuery,
  withStall
} from '@halley/cli-kit'
import { type SaveOptions, trySave, undoably, withSaveOptions } from '@halley/exports'
import { classNameOf, trimPasted } from '@halley/model'
import {
  addRelease,
  apply,
  buildPage,
  codeFilesOf,
  compileAll,
  currentOf,
  type Deployed,
  dryRun,
  leftOutOf,
  ownerOf,
  plan,
  releasesAt,
  remoteClasses,
  SAMPLE,
  settingsOf,
  showPage,
  upload,
  warnAbout,
  withNodeWarnings
} from '@halley/project'
import type { ClassView } from 'halley'
import { handToOption, implyOwned, showWritten, warnOfSends } from './write.ts'

interface DeployCommand extends OwnedOptions, SaveOptions {
  readonly dryRun?: boolean
  readonly signature?: string
  readonly pin?: string
  readonly ownedBy?: string
  readonly update?: boolean
  readonly name?: string
  readonly percent?: number
  readonly sample?: number
}

/** One run of the command. */
interface Deploy {
  readonly command: Command
  readonly options: DeployCommand
  readonly terminal: Terminal
}

const SCRIPT = /\.[cm]?[jt]s$/i

export function addDeploy(program: Command, terminal: Terminal): void {
  const command = program
    .command('deploy')
    .usage('[options] [key] [file] [more...]')
    .description(
      'Deploy a project, classes or a single object. Without arguments, this deploys the changed classes, workflows and page of the project in the current folder. With files, it deploys the classes in those files. If any of them has an error, nothing is deployed. With a key and a file, it creates that single object or replaces its code. Existing state is always kept.'
    )
    // Commander fills arguments from the left, so a lone file arrives as the key.
    .argument(
      '[key]',
      'key of a single object, or folder of a project; omit it to deploy a class',
      keyArgument
    )
    .argument(
      '[file]',
      'JavaScript or TypeScript module whose default export is the class, the workflow or the object'
    )
    .argument('[more...]', 'additional class or workflow modules')
    .option(
      '--name <name>',
      'name of the class (default: the file name without its extension)',
      classArgument
    )
    .integer('--percent <share>', 'percentage of instances that get this version', [1, 100], 100)
    .option(
      '--dry-run',
      'show how the upgrade would affect the instances or the single object’s state, without changing anything'
    )
    .integer(
      '--sample <count>',
      'with --dry-run: maximum number of instances to try per class',
      [1, 1e9],
      SAMPLE
    )
    .option(
      '--pin <hash>',
      'with a key: fail unless the current code has this hash, which halley inspect shows',
      pinArgument
    )
    .option('--update', 'with a key: fail unless the object exists')
    .withOwnedBy('with a key: deploy')
    .option(
      '--owned',
      'with a key: deploy as the object’s owner; a new object gets the key in --owner-key as its owner'
    )
    .option(
      '--adopt',
      'become the owner of an object that has no owner, or that was transferred to you'
    )
    .addOption(handToOption())
    .option(
      '--signature <text>',
      'with a key: an operator’s signature of the code, from halley sign',
      trimPasted
    )
    .action(
      async (first = '.', file: string | undefined, more: string[], options: DeployCommand) => {
        const deploy = { command, options, terminal }
        if (file === undefined && statSync(first, { throwIfNoEntry: false })?.isDirectory())
          return deployProject(deploy, first)
        if (file === undefined) return deployFiles(deploy, [first])
        if (more.length > 0) return deployFiles(deploy, [first, file, ...more])
        const code = await readCode(file)
        // Two arguments are two classes if both name scripts and the second is a class. Otherwise
        // they are KEY FILE.
        if (SCRIPT.test(first) && first !== file && classNameOf(code) !== undefined)
          return deployFiles(deploy, [first, file])
        refuseFileAsKey(command, first, file)
        command.refuseFlags(['name', 'percent', 'sample'], 'is for a class: leave out the key')
        return deployObject(deploy, first, file, code)
      }
    )
  withSaveOptions(command.withOrdered())
    .withOwnerKey(() => command.args[0])
    .withNode()
    .examples(
      'halley deploy',
      'halley deploy --dry-run',
      'halley deploy seats.ts',
      'halley deploy seats.ts wallet.ts',
      'halley deploy seats.ts --percent 10',
      'halley deploy tally tally.aso.ts --dry-run',
      'halley deploy tally tally.aso.ts --owned',
      'halley deploy tally tally.aso.ts'
    )
}

/**
 * Deploys the classes, the workflows and the page of the project in a folder. It compiles and
 * checks the classes, and builds the page; a dry run ends there. It then uploads the page, deploys
 * the changed classes, and adds the release, which makes the page live.
 */
async function deployProject(deploy: Deploy, folder: string): Promise<void> {
  const { command, options, terminal } = deploy
  command.refuseFlags(['name'], 'is for one file, not for a project')
  refuseObjectFlags(command)
  const files = await codeFilesOf({ folder, files: [] })
  for (const { file, why } of await leftOutOf(folder, files))
    note(deploy, `${file} looks like a class or a workflow, and is left out: ${why}`)
  if (files.length === 0 && (await settingsOf(folder)).page === undefined)
    command.error(
      `error: no file in ${folder === '.' ? 'this folder' : folder} has "export default class" or "export default async function"; name the files, or list them in package.json as {"halley": {"deploy": ["src/server"]}}. A page needs {"halley": {"page": "dist"}}`
    )
  const classes = remoteClasses(options)
  const plans = await plan(await compileAll(files), classes, options.percent)
  notePauses(deploy, plans)
  const releases = await releasesAt(options)
  // A deploy with --percent leaves the page as it is. The new page may call new methods, so it has
  // to wait until all instances have them.
  const isWhole = (options.percent ?? 100) === 100
  if (!isWhole && !options.json && (await settingsOf(folder)).page !== undefined)
    terminal.err('note: the page stays as it is until a deploy without --percent')
  const page = isWhole ? await buildPage(folder) : undefined
  for (const warning of page?.notes ?? []) note(deploy, warning)
  if (page !== undefined) await checkOwner(options, "the network's page", ownerOf(releases))
  const isNewPage = page !== undefined && page.hash !== currentOf(releases)?.page?.hash
  if (options.dryRun) {
    if (page !== undefined && !options.json)
      terminal.out(
        isNewPage
          ? `the page would be replaced: ${plural(page.files.length, 'file')}`
          : 'the page has not changed'
      )
    await trySave(plans, options, terminal)
    const pageChange = page && (isNewPage ? 'replaced' : 'unchanged')
    return dryRun(plans, classes, { ...options, page: pageChange }, terminal)
  }
  if (page !== undefined) await upload(options, page, terminal)
  // New classes go first: nothing calls them yet, while the new version of another class may need
  // them at once.
  const newFirst = plans.toSorted((a, b) => Number(b.change === 'new') - Number(a.change === 'new'))
  const changed = newFirst.filter(({ change }) => change !== 'unchanged')
  const deployed = await undoably(changed, options, terminal, () =>
    apply(changed, classes, options.percent)
  )
  const names = plans.map(({ name }) => name)
  // A deploy with --percent is recorded as a release only if there is an earlier release.
  const isRecorded = isWhole || releases.length > 0
  const release = isRecorded ? await addRelease(options, names, page) : undefined
  const unchanged = plans.filter(({ change }) => change === 'unchanged').map(({ name }) => name)
  if (options.json) {
    const views = await Promise.all(deployed.map(({ view }) => withStall(options, view)))
    return terminal.out(JSON.stringify({ deployed: views, unchanged, release }))
  }
  await report(deploy, deployed)
  if (isNewPage && release?.page)
    terminal.out(`the nodes serve the new page: ${showPage(release.page)}`)
  else if (page !== undefined) unchanged.push('the page')
  const title = deployed.length > 0 || isNewPage ? 'unchanged' : 'nothing has changed'
  if (unchanged.length > 0) terminal.out(`${title}: ${unchanged.join(', ')}`)
}

async function deployFiles(deploy: Deploy, files: readonly string[]): Promise<void> {
  const { command, options, terminal } = deploy
  if (files.length > 1)
    command.refuseFlags(['name'], 'is for one class, and there are several files')
  const [first = ''] = files
  // A lone word that names no file is probably the key of `halley deploy KEY FILE`.
  if (command.args.length === 1 && extname(first) === '' && !existsSync(first))
    command.error("error: missing required argument 'file'")
  const compiled = await compileAll(files, options.name).catch((error: unknown) => {
    if (hasCode(error, 'FILE_INVALID') && error.details.isMisnamed)
      command.error(`error: ${error.message}`)
    throw error
  })
  refuseObjectFlags(command)
  const classes = remoteClasses(options)
  if (options.dryRun) {
    const plans = await plan(compiled, classes, options.percent)
    notePauses(deploy, plans)
    await trySave(plans, options, terminal)
    return dryRun(plans, classes, options, terminal)
  }
  // The node checks a class before it deploys it, which is enough for a single one.
  if (compiled.length > 1) await plan(compiled, classes, options.percent)
  const deployed = await undoably(compiled, options, terminal, () =>
    apply(compiled, classes, options.percent)
  )
  // If the cluster has releases, this deploy is recorded as one too. Otherwise `halley rollback`
  // would also take back the deploy before it.
  const releases = await releasesAt(options)
  const names = compiled.map(({ name }) => name)
  if (releases.length > 0) await addRelease(options, names)
  await report(deploy, deployed)
  notePauses(deploy, deployed)
}

function note({ options, terminal }: Deploy, warning: string): void {
  printWarning(terminal, options, warning, 'note')
}

/**
 * Warns of each class whose rollout stays paused.
 * @param all the classes as the deploy leaves them
 */
function notePauses(deploy: Deploy, all: readonly { readonly view?: ClassView }[]): void {
  for (const { view } of all) {
    if (!view?.isPaused) continue
    const warning = `version ${latestVersion(view)} of ${view.name} stays paused, and no further instance gets it; "halley class resume ${view.name}" continues its rollout`
    note(deploy, warning)
  }
}

function refuseObjectFlags(command: Command): void {
  command.refuseFlags(['ordered'], 'is for a single object; a class says "static ordered = true"')
  command.refuseFlags(
    ['pin', 'update', 'signature', 'ownedBy', 'owned', 'adopt', 'handTo'],
    'is for a single object, not for a class'
  )
  if (!command.opts().dryRun) command.refuseFlags(['sample'], 'needs --dry-run')
}

async function report({ options, terminal }: Deploy, deployed: readonly Deployed[]): Promise<void> {
  const { percent = 100, json } = options
  for (const { file, name, view } of json ? [] : deployed) {
    terminal.out(
      `the ${view.isWorkflow ? 'workflow' : 'class'} ${name} runs ${file}\n${showClass(view)}`
    )
    for (const line of showWarnings(view.warnings)) terminal.err(line)
    if (view.percent > percent)
      terminal.err(
        `note: the share is ${view.percent} %, because a first version goes to all instances, and a share never shrinks`
      )
    if (view.isWorkflow && view.versions.length > 1)
      terminal.out('Runs that have begun keep their code.')
    else if (view.state === 'upgrading')
      terminal.out(`"halley class status ${name}" follows the upgrade of its instances.`)
  }
  for (const view of await Promise.all(deployed.map(({ view }) => withStall(options, view))))
    if (json) terminal.out(JSON.stringify(view))
    else warnOfStall(terminal, view)
}

async function deployObject(
  deploy: Deploy,
  key: string,
  file: string,
  code: string
): Promise<void> {
  const { command, options, terminal } = deploy
  const { dryRun: isDryRun = false, signature, pin, update, ownedBy } = options
  implyOwned(command)
  if (!options.json && classNameOf(code) !== undefined)
    terminal.err(
      `note: this makes a single object. To deploy the class: halley deploy ${quoted(file)}`
    )
  warnOfSends(code, options, terminal)
  const linted = await warnAbout(file, code, options, terminal)
  const path = withQuery('/code', { dryRun: isDryRun || undefined, ownedBy })
  const request = { method: 'POST', path, body: { code, signature }, pin, update } as const
  const reply = await askAsOwner(
    options,
    { action: isDryRun ? 'rehearse' : 'deploy', key, code },
    request
  )
  const { body, context } = reply
  const noted = withNodeWarnings(file, linted, body.warnings, options, terminal)
  if (options.json) terminal.out(JSON.stringify({ ...body, context, ...noted }))
  else if (isDryRun) {
    printValue(terminal, body.value)
    terminal.out(UNCHANGED)
  } else {
    const isNew = (body.versions as string[]).length > 0
    const title = isNew
      ? `${key} runs ${file}`
      : `${key} runs this code already; nothing was changed`
    terminal.out(showWritten(key, reply, { title, file, owning: options }))
  }
}

const UNCHANGED = '  This would be the state. Nothing was changed.'
