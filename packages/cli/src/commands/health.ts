// halley health: reports whether objects are under-replicated, and whether it is safe to stop one more node.
import type { Command } from 'commander'
import type { HealthView } from 'halley'
import { ask } from '../ask.ts'
import { CliError } from '../errors.ts'
import { example, type NodeOptions, withNode } from '../options.ts'
import { aligned } from '../print.ts'
import type { Terminal } from '../terminal.ts'

interface HealthOptions extends NodeOptions {
  readonly beforeStop?: boolean
}

export function addHealth(program: Command, terminal: Terminal): void {
  const command = program
    .command('health')
    .description('Say whether objects lack copies, and whether another node may be stopped.')
    .option('--before-stop', 'fail unless another node may be stopped now')
    .action(async ({ json, beforeStop, ...target }: HealthOptions) => {
      const { body } = await ask(target, { method: 'GET', path: '/v1/health' })
      const health = body as unknown as HealthView
      const { beforeStop: reasons } = health
      if (beforeStop && reasons.length > 0)
        throw new CliError('STOP_UNSAFE', `stop no other node now: ${reasons.join('; ')}`, { reasons })
      terminal.out(json ? JSON.stringify(body) : show(health))
    })
  example(withNode(command), 'halley health', 'until halley health --before-stop; do sleep 5; done')
}

function show({ summary, beforeStop, warnings }: HealthView): string {
  const reasons = beforeStop.filter((reason) => reason !== summary)
  // A reason may repeat a warning, with its cause added.
  const others = [
    ...reasons,
    ...warnings.filter((warning) => !beforeStop.some((reason) => reason.startsWith(warning)))
  ]
  return [
    summary,
    aligned([
      ['next stop', beforeStop.length === 0 ? 'another node may be stopped now' : 'stop no other node now'],
      ...others.map((text, at) => [at === 0 ? 'warnings' : '', text] as const)
    ])
  ].join('\n')
}
