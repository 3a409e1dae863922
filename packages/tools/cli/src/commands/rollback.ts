// halley rollback: returns to the previous release of the application, with its classes, workflows
// and page (docs/build/pages.md). If a class has a `share` in a release, it was deployed with
// --percent, and only some of its instances run that code.

import {
  type Command,
  columns,
  latestVersion,
  type NodeOptions,
  postJson,
  printWarning,
  Retries,
  showWarnings,
  type Terminal
} from '@halley/cli-kit'
import { misfits } from '@halley/exports'
import { currentOf, RELEASES_PATH, releasesAt, showPage } from '@halley/project'
import type { ClassView, Release } from 'halley'

export function addRollback(program: Command, terminal: Terminal): void {
  program
    .command('rollback')
    .description(
      'Roll back the project’s last deploy. Its classes, workflows and page return to their previous code. The state is not rolled back.'
    )
    .option('--list', 'show the last ten releases')
    .withOwnerKey()
    .withNode()
    .examples('halley rollback', 'halley rollback --list')
    .action(async (options: NodeOptions & { readonly list?: boolean }) => {
      const releases = await releasesAt(options)
      if (options.list)
        return terminal.out(options.json ? JSON.stringify({ releases }) : show(releases))
      const body = await postJson(options, `${RELEASES_PATH}/rollback`)
      const { release, classes } = body as { release: Release; classes: ClassView[] }
      const areBack = await Promise.all(
        classes.map((view) => checkRollback(view, options, terminal))
      )
      if (options.json) return terminal.out(JSON.stringify(body))
      terminal.out(
        `release ${release.number} of ${new Date(release.at).toISOString()} is current again`
      )
      const undone = currentOf(releases)
      for (const [at, view] of classes.entries()) {
        const hadShare = undone?.classes.some(({ name, share }) => name === view.name && share)
        terminal.out(showRolledBack(view, areBack[at] === true, hadShare === true))
        for (const line of showWarnings(view.warnings)) terminal.err(line)
      }
      if (release.page?.hash !== undone?.page?.hash)
        terminal.out(
          release.page
            ? `  the earlier page is served: ${showPage(release.page)}`
            : '  it has no page'
        )
      else if (classes.length === 0)
        terminal.out(
          '  no code has changed; a class that was new stays until "halley class remove"'
        )
    })
}

/**
 * The line that says which code a class or a workflow has after the rollback.
 * @param areAllBack all instances can take the earlier code
 * @param hadShare the class had a share in the release that was rolled back
 */
function showRolledBack(view: ClassView, areAllBack: boolean, hadShare: boolean): string {
  const { name, percent, stable, isWorkflow } = view
  const version = latestVersion(view)
  if (percent < 100)
    return `  ${name} has its earlier share again: version ${version} for ${percent} % of the ${isWorkflow ? 'new runs' : 'instances'}, ${stable} for the others`
  const instances = areAllBack ? 'all instances' : 'the instances that can take it'
  const reached = isWorkflow ? 'new runs' : instances
  return `  ${name} has its earlier code for ${reached}, as version ${version}${hadShare ? '; its share has ended' : ''}`
}

/** The advice for instances that cannot take the earlier code after a rollback. */
export const AFTER_ROLLBACK =
  'deploy the newer code again, or bring back the earlier state with "halley undo" if that deploy made a save'

/**
 * Warns of what keeps the newer code after a rollback: the runs of a workflow that have begun, or
 * instances that cannot take the earlier code. Resolves to true if there was no warning.
 */
export async function checkRollback(
  view: ClassView,
  options: NodeOptions,
  terminal: Terminal
): Promise<boolean> {
  const { name, isWorkflow } = view
  const warnings = isWorkflow
    ? [`runs of ${name} that have begun keep their code; "halley run list ${name}" lists them`]
    : await misfits([view], AFTER_ROLLBACK, options, new Retries(options, terminal))
  for (const warning of warnings)
    printWarning(terminal, options, warning, isWorkflow ? 'note' : 'warning')
  return warnings.length === 0
}

function show(releases: readonly Release[]): string {
  if (releases.length === 0) return 'there are no releases; "halley deploy" in a project makes one'
  const rows = releases.map((release, at) => {
    const { number, classes, page, isRolledBack } = release
    // Each release is compared with the one that was current when it was made. A rolled-back
    // release names that one in `follows`, which is needed because it may have been rolled back
    // too.
    const followed = isRolledBack && releases.find((one) => one.number === release.follows)
    const before = followed || currentOf(releases.slice(0, at))
    // A stored release may lack the list `changed`. Its classes are then compared with `before`.
    const changed = classes.filter(
      (one) =>
        release.changed?.includes(one.name) ??
        !before?.classes.some(
          ({ name, hash, share }) => name === one.name && hash === one.hash && share === one.share
        )
    )
    const names = changed.map(({ name, share }) => (share ? `a share of ${name}` : name))
    if (page?.hash !== before?.page?.hash) names.push('the page')
    const state = release === currentOf(releases) ? 'current' : ''
    return [
      String(number),
      new Date(release.at).toISOString(),
      names.join(', '),
      isRolledBack ? 'rolled back' : state
    ]
  })
  return columns([['release', 'made', 'changed', ''], ...rows])
}
