// halley class …: lists deployed classes and their instances, shows the progress of a rollout,
// pauses it or rolls it back, and removes a class.
//
// A rollout moves instances to a new version of their class. An instance upgrades when it is next
// called, or when the background job that visits all instances (the sweep) reaches it.
import { setTimeout } from 'node:timers/promises'
import type { IndexStatus } from '@halley/class-model'
import {
  ask,
  type ClassList,
  CliError,
  type Command,
  checkOwner,
  classArgument,
  classPath,
  columns,
  grouped,
  indexNames,
  instancePages,
  joinPresent,
  LISTING_MS,
  latestVersion,
  type NodeOptions,
  outputDrained,
  plural,
  postJson,
  printableLine,
  Retries,
  reportMissing,
  showClass,
  showIndexes,
  showKind,
  showVersion,
  showWarnings,
  type Target,
  type Terminal,
  warnOfStall,
  withQuery,
  withStall
} from '@halley/cli-kit'
import { confirm, type SaveOptions, saveFirst, withSaveOptions } from '@halley/exports'
import type { ClassStatus, ClassView, InstancesPage } from 'halley'
import { countRuns } from '../runs/requests.ts'
import { showCounts } from '../runs/show.ts'
import { AFTER_ROLLBACK, checkRollback } from './rollback.ts'

/** How often --wait asks whether the sweep has finished, in milliseconds. */
const POLL_MS = 500

export function addClass(program: Command, terminal: Terminal): void {
  const parent = program
    .command('class')
    .description(
      'Manage the versions, rollouts and instances of classes. To deploy a class, use "halley deploy FILE".'
    )
  for (const add of [addList, addStatus, addInstances, addPause, addResume, addRollback, addRemove])
    add(parent, terminal).withNode()
  parent.examples('halley class list', 'halley class status seats')
}

function addList(parent: Command, terminal: Terminal): Command {
  return parent
    .command('list')
    .description('List the classes of the cluster.')
    .examples('halley class list')
    .action(async (options: NodeOptions) => {
      const { classes } = await new Retries(options, terminal).get<ClassList>('/v1/classes')
      if (options.json) return terminal.out(JSON.stringify({ classes }))
      if (classes.length === 0)
        return terminal.out('there are no classes; "halley deploy FILE" deploys one')
      const rows = classes.map((view) => [view.name, showKind(view), view.state, showVersion(view)])
      terminal.out(columns([['class', 'kind', 'state', 'version'], ...rows]))
      for (const view of classes) warnOfStall(terminal, view)
    })
}

function addStatus(parent: Command, terminal: Terminal): Command {
  return parent
    .command('status')
    .description(
      'Show the progress of a class’s rollout, migrations and indexes. This counts the instances by version, and lists those whose upgrades or timers fail. The exit code is 1 if an upgrade failed or some nodes did not respond. On an open network, the result may be marked as partial instead.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .option(
      '--wait',
      'wait until idle instances are upgraded, migrations have finished and indexes are built; the exit code is 1 if a migration fails'
    )
    .examples(
      'halley class status seats',
      'halley deploy seats.ts && halley class status seats --wait'
    )
    .action(async (name: string, options: NodeOptions & { wait?: boolean }) => {
      const status = await (options.wait
        ? finalStatusOf(options, name, terminal)
        : statusOf(options, name))
      terminal.out(options.json ? JSON.stringify(status) : showStatus(status))
      const runCounts = status.isWorkflow && !options.json ? await countRuns(options, name) : []
      for (const counted of runCounts)
        terminal.out(`\n${showCounts(counted)}. "halley run list ${name}" lists them.`)
      if (!options.json) warnOfStall(terminal, status)
      const { failures, outdated } = status
      if (failures.length > 0) {
        // If the version before the latest was rolled back, the latest is the rollback itself.
        const advice = status.versions.at(-2)?.isRolledBack
          ? AFTER_ROLLBACK
          : 'deploy a correction, or roll back'
        const message = `${plural(outdated, 'instance keeps', 'instances keep')} an earlier version; ${advice}`
        throw new CliError('UPGRADE_FAILED', message, { outdated })
      }
      if (options.wait && status.migrating !== undefined) {
        const message = `a migration fails in ${plural(status.migrating.failing, 'instance')}; deploy a correction`
        throw new CliError('UPGRADE_FAILED', message, { outdated })
      }
      reportMissing(terminal, [status])
    })
}

function addInstances(parent: Command, terminal: Terminal): Command {
  return parent
    .command('instances')
    .description(
      'List all instances of a class in the cluster, with their versions. With --json, the output has one line per instance.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .option('--outdated', 'list only the instances that still need an upgrade')
    .examples('halley class instances seats', 'halley class instances seats --outdated --json')
    .action(async (name: string, options: NodeOptions & { outdated?: boolean }) => {
      const pages = instancePages(new Retries(options, terminal), name, {
        outdated: options.outdated
      })
      const gaps: Omit<InstancesPage, 'instances'>[] = []
      for await (const { instances, ...page } of pages) {
        gaps.push(page)
        for (const one of instances)
          terminal.out(
            options.json ? JSON.stringify(one) : `${printableLine(one.id)}\tversion ${one.version}`
          )
        if (!(await outputDrained())) break
      }
      reportMissing(terminal, gaps)
    })
}

function addPause(parent: Command, terminal: Terminal): Command {
  return parent
    .command('pause')
    .description(
      'Pause a rollout. Instances that already have the new version keep it, and no others are upgraded.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .withOwnerKey()
    .examples('halley class pause seats')
    .action(async (name: string, options: NodeOptions) => {
      const retries = new Retries(options, terminal)
      const view = await retries.post<ClassView>(classPath(name, 'pause'))
      terminal.out(
        options.json
          ? JSON.stringify(view)
          : `no further instance of ${name} gets version ${latestVersion(view)}. "halley class resume ${name}" continues, and "halley undo" or "halley class rollback ${name}" takes it back`
      )
    })
}

function addResume(parent: Command, terminal: Terminal): Command {
  return parent
    .command('resume')
    .description('Resume a paused rollout.')
    .argument('<class>', 'name of the class', classArgument)
    .withOwnerKey()
    .examples('halley class resume seats')
    .action(async (name: string, options: NodeOptions) => {
      const resumed = await new Retries(options, terminal).post<ClassView>(
        classPath(name, 'resume')
      )
      const view = await withStall(options, resumed)
      if (options.json) return terminal.out(JSON.stringify(view))
      terminal.out(`the rollout of ${name} continues\n${showClass(view)}`)
      warnOfStall(terminal, view)
    })
}

function addRollback(parent: Command, terminal: Terminal): Command {
  return parent
    .command('rollback')
    .description(
      'Roll a class back to earlier code. That code is deployed to all instances as a new version, and they keep their state.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .integer('--to <version>', 'version to roll back to', [1, 1e9], 'the one before the rollout')
    .withOwnerKey()
    .examples('halley class rollback seats', 'halley class rollback seats --to 3')
    .action(async (name: string, options: NodeOptions & { to?: number }) => {
      // This is not retried, because a second rollback would go back further.
      const view = await postJson<ClassView>(options, classPath(name, 'rollback'), {
        version: options.to
      })
      const [followed] = await Promise.all([
        withStall(options, view),
        checkRollback(view, options, terminal)
      ])
      if (options.json) return terminal.out(JSON.stringify(followed))
      const hash = view.versions.at(-1)?.hash
      const first = view.versions.find((one) => one.hash === hash)?.version
      terminal.out(
        `${name} runs the code of version ${options.to ?? first} again\n${showClass(view)}`
      )
      for (const line of showWarnings(view.warnings)) terminal.err(line)
      warnOfStall(terminal, followed)
    })
}

function addRemove(parent: Command, terminal: Terminal): Command {
  const command = parent
    .command('remove')
    .description(
      'Delete a class and all its instances. Their state is saved first, so that halley undo can restore it.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .option('--dry-run', 'show what would be deleted, without changing anything')
    .option('--yes', 'do not ask for confirmation')
    .option(
      '--force',
      'remove a class whose creator is gone, through a node that --allow-export names'
    )
    .action(
      async (
        name: string,
        options: SaveOptions & { dryRun?: boolean; yes?: boolean; force?: true }
      ) => {
        const { json, dryRun, force } = options
        const status = await statusOf(options, name)
        if (!force) await checkOwner(options, `the class ${name}`, status.owner)
        const { instances, silent } = status
        const summary = (changed: boolean) => JSON.stringify({ name, instances, silent, changed })
        if (!json) terminal.out(showRemoval(status))
        if (dryRun) return json ? terminal.out(summary(false)) : undefined
        await confirm(command, options, terminal)
        if (status.state !== 'removing')
          await saveFirst('removal', { classes: [status] }, options, terminal)
        await ask(options, { method: 'DELETE', path: withQuery(classPath(name), { force }) })
        terminal.out(
          json ? summary(true) : `${name} takes no more calls; its instances are being deleted`
        )
      }
    )
  return withSaveOptions(command)
    .withOwnerKey()
    .examples('halley class remove seats --dry-run', 'halley class remove seats')
}

/**
 * Polls until the rollout, the migrations and the indexes are done, and returns the status. Failing
 * migrations end the wait, since only a deploy cures them.
 */
async function finalStatusOf(
  options: NodeOptions,
  name: string,
  terminal: Terminal
): Promise<ClassStatus> {
  const retries = new Retries(options, terminal)
  const isStuck = ({ migrating }: ClassView) =>
    migrating && migrating.failing === migrating.instances
  for (let said = ''; ; await setTimeout(POLL_MS)) {
    let view = (await retries.get<ClassList>('/v1/classes')).classes.find(
      (one) => one.name === name
    )
    if (view === undefined) return statusOf(options, name)
    if (isStuck(view) || (view.state !== 'upgrading' && !(await isBuilding(retries, view)))) {
      // The list of classes shows only what the last sweep saw. The status reads the instances
      // themselves, so it has to confirm the result.
      const status = await statusOf(options, name)
      // If the list showed stuck migrations, and the status shows none, they have just ended. The
      // sweep may then have more to do, so the polling continues.
      const isFinal = status.migrating === undefined ? !isStuck(view) : isStuck(status)
      if (isFinal) return status
      view = status
    }
    const news = JSON.stringify([view.stalled, view.migrating])
    if (news !== said) warnOfStall(terminal, view)
    said = news
  }
}

async function isBuilding(retries: Retries, view: ClassView): Promise<boolean> {
  if (view.state === 'removing' || indexNames(view) === undefined) return false
  const { indexes } = await retries.get<{ indexes: IndexStatus[] }>(`/v1/indexes/${view.name}`)
  return indexes.some(({ state }) => state === 'building')
}

async function statusOf(target: Target, name: string): Promise<ClassStatus> {
  const request = { method: 'GET', path: classPath(name), silenceMs: LISTING_MS } as const
  return (await ask<ClassStatus>(target, request)).body
}

function showStatus(status: ClassStatus): string {
  const { name, instances, outdated, state, versions, failures, migrating } = status
  const noun = status.isWorkflow ? 'run' : 'instance'
  const progress = {
    current: outdated === 0 ? '' : `, ${grouped(outdated)} outdated`,
    upgrading: status.isWorkflow ? '' : `, ${grouped(outdated)} yet to upgrade`,
    removing: ', being removed'
  }[state]
  const rows = versions.map(({ version, instances, deployedAt, hash }) => [
    `${version}${version === latestVersion(status) ? ' (latest)' : ''}`,
    grouped(instances),
    new Date(deployedAt).toISOString(),
    hash.slice(0, 12)
  ])
  const failed = failures.map(({ id, code, message }) => [id, `${message} (${code})`])
  return joinPresent([
    `${name} has ${status.isPartial ? 'at least ' : ''}${plural(instances, noun)}${progress}${migrating ? `, ${grouped(migrating.instances)} migrating` : ''}`,
    showClass(status),
    '',
    columns([['version', `${noun}s`, 'deployed', 'code'], ...rows]),
    ...(failed.length === 0
      ? []
      : ['', 'These failed to upgrade, and keep working:', columns(failed)]),
    failed.length > 0 &&
      failed.length < outdated &&
      `"halley class instances ${name} --outdated" lists all.`,
    ...(status.indexes?.length ? ['', ...showIndexes(status.indexes)] : []),
    ...showMigrations(status),
    ...showFailingTimers(status)
  ])
}

function showMigrations({ migrations = [] }: ClassStatus): string[] {
  const rows = migrations.map(({ id, name, after }) => [id, name, after])
  return rows.length === 0
    ? []
    : ['', columns([['instance', 'migration', 'has reached the row'], ...rows])]
}

/** The table of failing timers. Nodes of earlier versions do not report any. */
function showFailingTimers({
  name,
  ordered,
  timersFailing,
  failingTimers = []
}: ClassStatus): string[] {
  if (failingTimers.length === 0) return []
  const rows = failingTimers.map(({ id, name, failures, due }) => [
    id,
    name,
    grouped(failures),
    new Date(due).toISOString()
  ])
  return [
    '',
    `${plural(timersFailing, 'timer fails', 'timers fail')}. "halley logs ${name}/ID${ordered ? ' --ordered' : ''}" says why, and a deploy retries at once.`,
    columns([['instance', 'timer', 'failures', 'next attempt'], ...rows])
  ]
}

function showRemoval({ name, instances, versions, silent, isWorkflow }: ClassStatus): string {
  const count = `${silent.length === 0 ? '' : 'at least '}${plural(instances, isWorkflow ? 'run' : 'instance')}`
  return `This deletes the ${isWorkflow ? 'workflow' : 'class'} ${name}: ${plural(versions.length, 'version')} of its code, and ${count} with all state and timers.`
}
