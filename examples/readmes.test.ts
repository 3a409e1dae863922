// Runs the script of each example on real nodes, and checks that it prints what the README shows.
import { test } from 'node:test'
import { tell as accessLog } from './access-log/run.ts'
import { checkReadme } from './check-readme.ts'
import { tell as counter } from './counter/run.ts'
import { tell as lease } from './lease/run.ts'
import { tell as lifetimes } from './lifetimes/run.ts'
import { tell as oneTime } from './one-time/run.ts'
import { tell as password } from './password/run.ts'
import { tell as pubSub } from './pub-sub/run.ts'
import { tell as pubSubTree } from './pub-sub-tree/run.ts'
import { tell as rateLimiter } from './rate-limiter/run.ts'
import { tell as recursiveGet } from './recursive-get/run.ts'
import { tell as replicaMonitor } from './replica-monitor/run.ts'
import { tell as replication } from './replication/run.ts'
import { tell as seats } from './seats/run.ts'
import { tell as smartReplication } from './smart-replication/run.ts'
import { tell as timeRelease } from './time-release/run.ts'
import { tell as tracker } from './tracker/run.ts'

const EXAMPLES = {
  'access-log': accessLog,
  counter,
  lease,
  lifetimes,
  'one-time': oneTime,
  password,
  'pub-sub': pubSub,
  'pub-sub-tree': pubSubTree,
  'rate-limiter': rateLimiter,
  'recursive-get': recursiveGet,
  'replica-monitor': replicaMonitor,
  replication,
  seats,
  'smart-replication': smartReplication,
  tracker
}

for (const [name, tell] of Object.entries(EXAMPLES))
  test(`${name}: the script prints what the README shows`, () => checkReadme(folderOf(name), tell))

// The bid is sealed for twice as long as in the script, so that a busy machine does not look at it too late.
test('time-release: the script prints what the README shows', () =>
  checkReadme(folderOf('time-release'), (say) => timeRelease(say, 5_000)))

function folderOf(name: string): string {
  return new URL(`${name}/`, import.meta.url).href
}
