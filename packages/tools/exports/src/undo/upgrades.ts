// Makes a deploy undoable, by saving the classes whose onUpgrade is about to change instances. Also
// finds the classes whose onUpgrade would change the older instances that a file brings.
import { withCurrentUpgrade } from '@halley/aso/construction'
import { CliError, Retries, type Terminal, unless } from '@halley/cli-kit'
import {
  encodeValue,
  isWorkflow,
  NO_ATTACHMENTS,
  orderedKey,
  sha256,
  warningsIn,
  withoutWarnings
} from '@halley/model'
import { classFieldsOf, TRIAL_PAYLOAD } from '@halley/objects'
import { type Compiled, isDeployed, withSandbox } from '@halley/project'
import type { ClassView } from 'halley'
import {
  type Contents,
  deployedClasses,
  deployedSource,
  hasSameCode,
  targetsOf
} from './classes.ts'
import { checkWritable, NEVER_SAVED, type SaveOptions, saveFirst } from './saves.ts'

/**
 * Whether a class has an onUpgrade; in doubt, yes. It runs the code, as
 * ordered/classes/src/classes/changes.ts does, since the handler may be inherited.
 */
async function hasOnUpgrade(code: string): Promise<boolean> {
  // A workflow never counts, because a deploy changes none of its runs. If the deploy saved them,
  // an undo would rewind them, and they would repeat their calls.
  if (isWorkflow(code)) return false
  // Loaded only here, so that the other commands start faster.
  const { evaluate } = await import('halley/internal')
  const source = withCurrentUpgrade(code)
  // With TRIAL_PAYLOAD, an upgrade only runs the constructor, and replies with a description of the
  // class. The other fields are dummies.
  const trial = {
    ...{
      key: orderedKey('class/trial'),
      attachments: NO_ATTACHMENTS,
      source,
      hash: sha256(source)
    },
    ...{ caller: { id: 'trial' }, time: 0, seed: () => 'trial' },
    ...{ payload: encodeValue(TRIAL_PAYLOAD), incoming: encodeValue({}) }
  }
  const invocation = { ...trial, event: 'upgrade', isTrial: true, isDeployed: true } as const
  const outcome = await withSandbox(async (sandbox) =>
    evaluate(sandbox, invocation, { id: 'trial', address: '' })
  )
  return classFieldsOf('reply' in outcome ? outcome.reply : undefined)?.hasOnUpgrade ?? true
}

type DeployOptions = SaveOptions & { readonly percent?: number }

/** The classes whose instances a deploy saves, and those of which it saves only the code. */
async function classesToSave(all: readonly Compiled[], options: DeployOptions, retries: Retries) {
  const present = await deployedClasses(retries)
  const [classes, code]: [ClassView[], ClassView[]] = [[], []]
  for (const one of all) {
    const view = present.find(({ name, state }) => name === one.name && state !== 'removing')
    if (view === undefined || isDeployed(one, view, options.percent)) continue
    if (!(await hasOnUpgrade(one.code))) code.push(view)
    // A deploy that changes nothing makes no save. "halley undo" takes the latest save, so that one
    // would hide the save before it.
    else if (!isDeployed(await asStored(one, view, retries), view, options.percent))
      classes.push(view)
  }
  return { classes, code }
}

/**
 * The class with the code that the node would have after the deploy. A node keeps its present code
 * if the new code differs only in the bundler's warnings. If the node does not hand its code out,
 * the error is ignored here, and the save reports it.
 */
async function asStored(one: Compiled, view: ClassView, retries: Retries): Promise<Compiled> {
  const hash = view.versions.at(-1)?.hash
  if (hash === undefined || warningsIn(one.code).length === 0) return one
  const code = await deployedSource(retries, hash).catch(unless(...NEVER_SAVED))
  return code !== undefined && withoutWarnings(code) === withoutWarnings(one.code)
    ? { ...one, code }
    : one
}

/**
 * For a dry run: checks that the deploy could make its save, and says what that would be.
 * @throws CliError FILE_UNWRITABLE
 */
export async function trySave(
  all: readonly Compiled[],
  options: DeployOptions,
  terminal: Terminal
): Promise<void> {
  if (options.save === false) return
  const { classes } = await classesToSave(all, options, new Retries(options, terminal))
  if (classes.length === 0) return
  await checkWritable(options.saves)
  const names = classes.map(({ name }) => name).join(', ')
  if (!options.json)
    terminal.out(`the instances of ${names} would be saved first, in ${options.saves}`)
}

/**
 * Runs a deploy. If it has an onUpgrade, the instances of those classes are saved first, and the
 * code of all that it changes.
 */
export async function undoably<T>(
  all: readonly Compiled[],
  options: DeployOptions,
  terminal: Terminal,
  deploy: () => Promise<T>
): Promise<T> {
  if (options.save === false) return deploy()
  const retries = new Retries(options, terminal)
  const { classes, code } = await classesToSave(all, options, retries)
  if (classes.length === 0) return deploy()
  const coming = all.map(({ name, code }) => ({ name, code, isWorkflow: isWorkflow(code) }))
  const save = await saveFirst('deploy', { classes, code, coming }, options, terminal)
  const deployed = await deploy().catch(async (error: unknown) => {
    // If the deploy was refused and has changed no class, its save is discarded. Otherwise "halley
    // undo" would take that save instead of the one before it.
    const isRefused = error instanceof CliError && error.details.outcome === undefined
    const now = isRefused ? await deployedClasses(retries) : []
    const byName = new Map(now.map((view) => [view.name, view]))
    const isUnchanged = (view: ClassView) => hasSameCode(view, byName.get(view.name))
    if ([...classes, ...code].every(isUnchanged)) await save?.discard()
    throw error
  })
  await save?.discardOldest()
  return deployed
}

/**
 * The classes whose present onUpgrade would run on instances from the file, although it had not
 * been deployed when they were written.
 */
export async function upgradingAgain(
  contents: Contents,
  present: readonly ClassView[],
  retries: Retries
): Promise<ClassView[]> {
  const found: ClassView[] = []
  for (const view of present) {
    const saved = contents.classNamed(view.name)
    const hashes = contents.hashes.get(view.name) ?? new Set()
    if (view.state === 'removing' || (saved !== undefined && hasSameCode(saved, view))) continue
    for (const { hash } of targetsOf(view)) {
      const haveAllThisCode = hashes.values().every((one) => one === hash)
      if (haveAllThisCode) continue
      const code = await deployedSource(retries, hash)
      if (code !== undefined && (await hasOnUpgrade(code))) {
        found.push(view)
        break
      }
    }
  }
  return found
}
