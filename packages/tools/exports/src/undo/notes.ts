// The notes that warn where an undo does something other than "take back my last deploy". Not every
// deploy makes a save, so the latest save may be older than the latest deploy. And a save may have
// been made when bad code had run already.
import { latestVersion } from '@halley/cli-kit'
import type { ClassView, VersionView } from 'halley'
import { type Contents, hasSameCode, targetsOf } from './classes.ts'
import type { Save } from './saves.ts'

/**
 * The notes for the undo of this save.
 * @param later the saves that were made after it
 * @param code the classes whose code goes back, as they were
 * @param present all classes as they are now
 */
export function notesOf(
  { about }: Save,
  later: readonly Save[],
  contents: Contents,
  code: readonly ClassView[],
  present: readonly ClassView[]
): string[] {
  return present.flatMap((now) => {
    if (now.state === 'removing') return []
    const saved = code.find(({ name }) => name === now.name)
    if (saved === undefined) return stayingDeploy(now, later, contents, about.at)
    return [
      ...(about.action === 'deploy' ? furtherDeploy(saved, now) : []),
      ...earlierHarm(saved, contents)
    ]
  })
}

/**
 * The note for a class that the undo leaves alone, if it was created or deployed after the save.
 * @param at the time of the save
 */
function stayingDeploy(
  now: ClassView,
  later: readonly Save[],
  contents: Contents,
  at: number
): string[] {
  const { name, versions } = now
  // `then` is the class's latest version at the time of the save. It comes from the save's catalog
  // of classes, but the save of an import may lack that. Only then is it found by time, which
  // compares the clocks of two machines.
  const saved = contents.classNamed(name)
  const then = contents.hasClasses
    ? saved?.versions.at(-1)
    : versions.findLast(({ deployedAt }) => deployedAt <= at)
  if (then === undefined)
    return [`${name} is new since this save, and stays; "halley class remove ${name}" removes it`]
  // There was no deploy if the code is the same, and its rollout has not been widened.
  if (then.hash === versions.at(-1)?.hash && now.percent <= (saved?.percent ?? 100)) return []
  const own = later.find(
    ({ about }) => about.action === 'deploy' && !about.isUndone && about.classes.includes(name)
  )
  const command = own === undefined ? `halley class rollback ${name}` : `halley undo ${own.id}`
  return [
    `the latest deploy of ${name} (version ${latestVersion(now)}) came after this save, and stays; "${command}" takes it back`
  ]
}

/**
 * The note for a class that was deployed again after the deploy that made the save. The undo takes
 * both deploys back.
 */
function furtherDeploy(saved: ClassView, now: ClassView): string[] {
  const first = now.versions.find(({ version }) => version > latestVersion(saved))
  if (first === undefined || first.hash === now.versions.at(-1)?.hash || hasSameCode(saved, now))
    return []
  return [
    `${now.name} was deployed again later (version ${latestVersion(now)}), and that is taken back too; "halley class rollback ${now.name}" takes back only the latest code, and keeps the state`
  ]
}

/**
 * The notes for a rollout that was paused or replaced before the save. The undo does not bring its
 * code back, but what that code did to some instances is in the save, and stays.
 */
function earlierHarm(saved: ClassView, contents: Contents): string[] {
  // A version is left over if it is newer than the stable one, some saved instance has it, and the
  // class no longer gave it out.
  const isLeft = ({ version, hash }: VersionView): boolean =>
    version > saved.stable &&
    contents.hashes.get(saved.name)?.has(hash) === true &&
    targetsOf(saved).every((target) => target.hash !== hash)
  return saved.versions
    .filter((version) => !saved.isWorkflow && isLeft(version))
    .map(
      ({ version }) =>
        `some instances of ${saved.name} had version ${version} before this save, and keep what it did to their state; if that deploy made a save, a further "halley undo" takes it back`
    )
}
