// Loads a contender for some seconds, and measures what a call costs meanwhile.
import { usageOf } from '../network/usage.ts'
import type { Figures } from '../suites/counters.ts'
import type { Contender } from './contender.ts'
import type { Load } from './loads.ts'
import { callOverSockets } from './socket.ts'
import { callOverHttp } from './wrk.ts'

/** @param script where wrk's script may be written */
export async function measure(
  { contender, load }: { readonly contender: Contender; readonly load: Load },
  seconds: number,
  script: string
): Promise<Figures> {
  const { urls, pids, change } = contender
  const counted = await contender.counts?.()
  const before = usageOf(pids)
  const { succeeded, ...rate } = load.isSocket
    ? await callOverSockets(urls, load, seconds)
    : await callOverHttp(urls, change(load.className), load, seconds, script)
  const after = usageOf(pids)
  const { messages = 0, commits = 0 } = (await contender.counts?.()) ?? {}
  const work = counted && {
    messages: (messages - counted.messages) / succeeded,
    commits: (commits - counted.commits) / succeeded,
    writtenKb: (after.writtenBytes - before.writtenBytes) / 1_000 / succeeded
  }
  return { ...rate, cpuUs: (1e6 * (after.cpuSeconds - before.cpuSeconds)) / succeeded, ...work }
}
