// halley health: reports whether requests fail, whether objects are under-replicated, and whether
// it is safe to stop one more node.

import {
  aligned,
  CliError,
  type Command,
  getJson,
  type NodeOptions,
  printableLine,
  type Terminal
} from '@halley/cli-kit'
import { bySection, noticesOf } from '@halley/node/problems'
import type { HealthView } from 'halley'

interface HealthOptions extends NodeOptions {
  readonly check?: boolean
  readonly beforeStop?: boolean
}

export function addHealth(program: Command, terminal: Terminal): void {
  program
    .command('health')
    .description(
      'Check the health of the cluster. This reports whether any objects are missing copies or are stuck, and whether it is safe to stop a node.'
    )
    .option(
      '--check',
      'for monitoring: exit with an error if requests with the default quorums would currently fail'
    )
    .option('--before-stop', 'exit with an error unless it is safe to stop a node now')
    .withNode()
    .examples(
      'halley health',
      'halley health --check',
      'until halley health --before-stop; do sleep 5; done'
    )
    .action(async ({ json, check, beforeStop, ...target }: HealthOptions) => {
      const health = await getJson<HealthView>(target, '/v1/health')
      const { failing = [], beforeStop: reasons } = health
      if (check && failing.length > 0)
        throw new CliError('NOT_SERVING', `requests fail: ${failing.join('; ')}`, {
          reasons: failing
        })
      if (beforeStop && reasons.length > 0)
        throw new CliError('STOP_UNSAFE', `stop no other node now: ${reasons.join('; ')}`, {
          reasons
        })
      terminal.out(json ? JSON.stringify(health) : show(health))
    })
}

function show(health: HealthView): string {
  const { failing, degraded, warnings, notes, remedies } = bySection(health)
  const rows = (label: string, texts: readonly string[]) =>
    texts.map((text, at) => [at === 0 ? label : '', text] as const)
  return [
    headlineOf(health, degraded),
    aligned([
      ...rows('requests fail', failing),
      ...rows('warnings', [...notes, ...warnings]),
      ...rows('what to do', remedies),
      [
        'next stop',
        health.beforeStop.length === 0
          ? 'another node may be stopped now'
          : 'stop no other node now'
      ],
      ...rows('notices', noticesOf(health).map(printableLine))
    ])
  ].join('\n')
}

function headlineOf({ summary, problems }: HealthView, degraded: readonly string[]): string {
  if (degraded.length > 0) return degraded.join('; ')
  // The summary would repeat a problem that is listed under "requests fail".
  return problems.some(({ effects }) => effects.includes('degraded'))
    ? 'some objects are unavailable'
    : summary
}
