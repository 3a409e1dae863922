// Sorts the test files into two tiers. `npm test` runs the quick one, and `npm run test:full` both.
//
// A file is long if it starts a process, a browser or a real node, or listens on a socket. The sources show that: its own, and those of the
// test helpers that it imports. A file that only computes is quick, unless SLOW names it.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, matchesGlob } from 'node:path'

export type Tier = 'quick' | 'long'

/** What starts a process or opens a socket. A quick file that does so by other means fails (unit.ts). */
const REAL =
  /from '(node:child_process|node:dgram|playwright-core)'|\b(createNode|createLibp2p\w*|start(Gateway|Bittorrent|Tracker|Mainline|LocalNetwork))\(|\.listen\(|new WebSocketServer\(/

/** Files that are long although their sources do not show it: they compute for many seconds, or let the product open sockets. */
const SLOW: readonly string[] = [
  'benchmarks/test/counts.test.ts',
  'examples/{auction/simulated,shopping-cart/cart,tenants/simulated,test/readmes,test/strangers,tracker/simulated,trackerless/trackerless}.test.ts',
  'packages/bittorrent/test/{feed,policy,swarm/swarm-object}.test.ts',
  'packages/{cli,shell}/test/{arguments,dev,settings}.test.ts',
  'packages/client/test/rooms/yjs-{overwritten,refusals,size,storage}.test.ts',
  'packages/lab/test/!(matrix|metrics|read).test.ts',
  'packages/network/test/{lanes,overlay,udp-socket}.test.ts',
  'packages/order/test/indexes.test.ts',
  'packages/servers/test/topics/simulated.test.ts',
  'packages/simulator/test/{groups,kept,mutations,visitors}.test.ts',
  'packages/storage/test/{log,logged}.test.ts',
  'packages/testing/test/{large-events,largest-inputs}.test.ts',
  'packages/testing/test/{asking-all,busy-object,caches,call-order,classes,deployed-limits,failed-sends,failing-timers,indexes,outbox,outbox-exports,rooms,rooms-faults,rows,upgrades,value-types,workflows}.test.ts',
  'packages/testing/test/{answered-deploys,migrations,released/programs,requests,sdks,steps}.test.ts',
  'sandbox/test/{attacks/sweep,attempts,caches,faithfulness,isolation,long-runs,thread-choice}.test.ts',
  'packages/testing/test/reads/*.test.ts',
  'test/differential/{many,workflows/runs}.test.ts',
  'packages/testing/test/workflow-{cancel,endings,faults,marks,races,replay}.test.ts',
  'test/open/*.test.ts',
  'test/queries/{changed-fields,drawn-deploys,filters,simulated,unique}.test.ts',
  'test/released/journals/{continue,streams}.test.ts',
  'test/pages/classes.test.ts'
]

export function tierOf(file: string): Tier {
  return SLOW.some((pattern) => matchesGlob(file, pattern)) || isReal(file, new Set()) ? 'long' : 'quick'
}

function isReal(file: string, seen: Set<string>): boolean {
  // Test texts also quote imports of files that do not exist.
  if (seen.has(file) || !existsSync(file)) return false
  seen.add(file)
  const text = readFileSync(file, 'utf8')
  const imported = [...text.matchAll(/^(?:import (?!type ).*|\}) from '(\.[^']*\.ts)'$/gm)]
  const helpers = imported
    .map(([, path = '']) => join(dirname(file), path))
    .filter((path) => matchesGlob(path, '**/test/**'))
  return REAL.test(text) || helpers.some((helper) => isReal(helper, seen))
}
