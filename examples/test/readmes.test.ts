// Runs the script of each example, and checks that it prints what the README shows.
import { test } from 'node:test'
import { runExample as accessLog } from '../access-log/run.ts'
import { runExample as agent } from '../agent/run.ts'
import { runExample as auction } from '../auction/run.ts'
import { runExample as counter } from '../counter/run.ts'
import { runExample as gossip } from '../gossip/run.ts'
import { runExample as lease } from '../lease/run.ts'
import { runExample as lifetimes } from '../lifetimes/run.ts'
import { runExample as names } from '../names/run.ts'
import { runExample as oneTime } from '../one-time/run.ts'
import { runExample as orders } from '../orders/run.ts'
import { runExample as password } from '../password/run.ts'
import { runExample as pubSub } from '../pub-sub/run.ts'
import { runExample as pubSubTree } from '../pub-sub-tree/run.ts'
import { runExample as rateLimiter } from '../rate-limiter/run.ts'
import { runExample as recursiveGet } from '../recursive-get/run.ts'
import { runExample as replicaMonitor } from '../replica-monitor/run.ts'
import { runExample as replication } from '../replication/run.ts'
import { runExample as seats } from '../seats/run.ts'
import { runExample as smartReplication } from '../smart-replication/run.ts'
import { runExample as tenants } from '../tenants/run.ts'
import { runExample as timeRelease } from '../time-release/run.ts'
import { runExample as tracker } from '../tracker/run.ts'
import { checkReadme } from './check-readme.ts'

const EXAMPLES = {
  'access-log': accessLog,
  agent,
  auction,
  counter,
  gossip,
  lease,
  lifetimes,
  names,
  'one-time': oneTime,
  orders,
  password,
  'pub-sub': pubSub,
  'pub-sub-tree': pubSubTree,
  'rate-limiter': rateLimiter,
  'recursive-get': recursiveGet,
  'replica-monitor': replicaMonitor,
  replication,
  seats,
  'smart-replication': smartReplication,
  tenants,
  'time-release': timeRelease,
  tracker
}

for (const [name, runExample] of Object.entries(EXAMPLES))
  test(`${name}: the script prints what the README shows`, () =>
    checkReadme(folderOf(name), runExample))

function folderOf(name: string): string {
  return new URL(`../${name}/`, import.meta.url).href
}
