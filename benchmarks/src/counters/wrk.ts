// Loads a contender with wrk, whose clients each keep one request in flight.
import { writeFile } from 'node:fs/promises'
import { Program } from '../../../test/support/program.ts'
import { median, sum } from '../figures.ts'
import type { Change } from './contender.ts'
import type { Load, Rate } from './loads.ts'

/**
 * Spreads the clients over all nodes, so that it does not matter which one leads. A single client
 * visits them in turn.
 * @param script where wrk's script may be written
 */
export async function callOverHttp(
  urls: readonly string[],
  change: Change,
  { counters, clients }: Load,
  seconds: number,
  script: string
): Promise<Rate> {
  await writeFile(script, scriptOf(change, counters))
  const isAlone = clients < urls.length
  const runs: Promise<Rate>[] = []
  for (const [at, url] of urls.entries()) {
    if (isAlone) await runs.at(-1)
    const share = isAlone ? clients : Math.floor((clients + at) / urls.length)
    runs.push(wrk(url, script, share, isAlone ? Math.ceil(seconds / urls.length) : seconds))
  }
  const rates = await Promise.all(runs)
  const perSecond = sum(rates.map((rate) => rate.perSecond)) / (isAlone ? urls.length : 1)
  return {
    perSecond,
    succeeded: sum(rates.map(({ succeeded }) => succeeded)),
    failed: sum(rates.map(({ failed }) => failed)),
    // The median of the nodes' medians.
    medianMs: median(rates.map(({ medianMs }) => medianMs)),
    // The p99 of the slowest node.
    p99Ms: Math.max(...rates.map(({ p99Ms }) => p99Ms))
  }
}

async function wrk(url: string, script: string, clients: number, seconds: number): Promise<Rate> {
  const words = ['-t1', `-c${clients}`, `-d${seconds}s`, '--timeout', '30s', '-s', script, url]
  const program = new Program('wrk', words, { stdin: 'ignore' })
  await program.succeeds()
  const { micros, answered, refused, broken, p50, p99 } = JSON.parse(program.lines.at(-1) as string)
  const succeeded = answered - refused
  return {
    perSecond: (1e6 * succeeded) / micros,
    succeeded,
    failed: refused + broken,
    medianMs: p50 / 1_000,
    p99Ms: p99 / 1_000
  }
}

/** Each process of wrk has its own port in its URL, which seeds its choice of counters. */
function scriptOf({ path, body }: Change, counters: number): string {
  return `
local requests = {}
function init()
  math.randomseed(tonumber(wrk.port))
  for at = 1, ${counters} do
    local name = string.format('%04d', at - 1)
    local headers = { ['content-type'] = 'application/json' }
    requests[at] = wrk.format('POST', string.format('${path}', name), headers, string.format('${body}', name))
  end
end
function request() return requests[math.random(#requests)] end
function done(summary, latency)
  local errors = summary.errors
  print(string.format('{"micros":%d,"answered":%d,"refused":%d,"broken":%d,"p50":%d,"p99":%d}',
    summary.duration, summary.requests, errors.status, errors.connect + errors.read + errors.write,
    latency:percentile(50), latency:percentile(99)))
end`
}
