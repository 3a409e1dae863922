// Deploys several classes and workflows as one application, in three steps. Only the last one
// stores anything, so a mistake in one file deploys none.
//
//   compileAll   files ──► code
//   plan         finds what is new, changed or unchanged, and checks that the node would accept it
//   apply        deploys it

import { CliError, nameOfFile, quoted, readCode } from '@halley/cli-kit'
import { CodedError, classNameOf, sha256 } from '@halley/model'
import type { Classes, ClassView } from 'halley'
import { errorIn } from '../trial/show.ts'

/** `node.classes`, or the same over HTTP (remote.ts). */
export type Cluster = Pick<Classes, 'list' | 'deploy' | 'tryUpgrade'>

export interface Compiled {
  readonly file: string
  readonly name: string
  readonly code: string
}

export interface Plan extends Compiled {
  readonly change: 'new' | 'changed' | 'unchanged'
  /** The class as the deploy would leave it. */
  readonly view: ClassView
}

export interface Deployed extends Compiled {
  readonly view: ClassView
}

/**
 * Compiles the files, each of which has to hold a class or a workflow.
 * @param chosenName the name of the class, if there is only one file. Default: each class is named
 *   after its file
 * @throws CliError CODE_INVALID, FILE_UNREADABLE, FILE_INVALID; with `details.isMisnamed` if a file
 *   is no class, or cannot have its name
 */
export async function compileAll(
  files: readonly string[],
  chosenName?: string
): Promise<Compiled[]> {
  const compiled: Compiled[] = []
  for (const file of new Set(files)) {
    const misnamed = (why: string) => new CliError('FILE_INVALID', why, { file, isMisnamed: true })
    const code = await readCode(file)
    if (classNameOf(code) === undefined)
      throw misnamed(
        `${file} has no "export default class" or "export default async function"; for a single object write: halley deploy KEY ${quoted(file)}`
      )
    const name = chosenName ?? nameOfFile(file)
    if (name === undefined)
      throw misnamed(
        `a class cannot be named after ${file}; rename it, or deploy it alone and give --name`
      )
    const namesake = compiled.find((other) => other.name === name)
    if (namesake !== undefined)
      throw misnamed(`${namesake.file} and ${file} would both be the class ${name}`)
    compiled.push({ file, name, code })
  }
  return compiled
}

/**
 * Whether a deploy of this code to `percent` of the instances would change nothing. That holds if
 * the class's latest version has the same code, and the rollout would not grow: its percentage
 * never falls, and a paused rollout stays paused.
 */
export function isDeployed({ code }: Compiled, view: ClassView, percent = 100): boolean {
  return keeps(view, sha256(code), percent)
}

function keeps(view: ClassView, hash: string | undefined, percent: number): boolean {
  const isCurrent = view.versions.at(-1)?.hash === hash && view.state !== 'removing'
  return isCurrent && (percent <= view.percent || view.isPaused === true)
}

/**
 * Finds what is new or changed, and has the node check each such class in a dry run.
 * @throws CliError the first refusal
 */
export async function plan(
  all: readonly Compiled[],
  cluster: Cluster,
  percent = 100
): Promise<Plan[]> {
  const present = new Map((await cluster.list()).map((view) => [view.name, view]))
  const plans: Plan[] = []
  for (const one of all) {
    const { file, name, code } = one
    const view = present.get(name)
    if (view !== undefined && isDeployed(one, view, percent)) {
      plans.push({ ...one, change: 'unchanged', view })
      continue
    }
    const change = view === undefined ? 'new' : 'changed'
    try {
      const next = await cluster.deploy(name, { code, percent, dryRun: true })
      // The node keeps its version if the code differs only in the bundler's warnings.
      const isKept = view !== undefined && keeps(view, next.versions.at(-1)?.hash, percent)
      plans.push({ ...one, change: isKept ? 'unchanged' : change, view: next })
    } catch (error) {
      throw refusal(file, error, ['nothing was deployed'])
    }
  }
  return plans
}

/** Deploys one after the other. @throws CliError that names what was deployed before it */
export async function apply(
  all: readonly Compiled[],
  cluster: Cluster,
  percent = 100
): Promise<Deployed[]> {
  const deployed: Deployed[] = []
  const listed = (label: string, some: readonly Compiled[]) =>
    some.length === 0 ? [] : [`${label}: ${some.map(({ file }) => file).join(', ')}`]
  for (const [at, one] of all.entries()) {
    const view = await cluster
      .deploy(one.name, { code: one.code, percent })
      .catch((error: unknown) => {
        const others = [
          ...listed('already deployed', deployed),
          ...listed('not tried', all.slice(at + 1))
        ]
        throw refusal(one.file, error, others)
      })
    deployed.push({ ...one, view })
  }
  return deployed
}

/** Names the file at which the deploy stopped, and what became of the others. */
function refusal(file: string, error: unknown, others: readonly string[]): unknown {
  const placed = errorIn(file, error)
  if (!(placed instanceof CodedError) || others.length === 0) return placed
  const details = { file, ...placed.details }
  const cause = 'file' in placed.details ? placed.message : `${file}: ${placed.message}`
  return new CliError(placed.code, [cause, ...others].join('; '), details, error)
}
