// Programs with different IP versions find and dial each other. Their server has both, under one
// name.
import assert from 'node:assert/strict'
import type { CreateNodeOptions } from 'halley'
import { type Internet, type IpVersion, ip4, ip6, type Router } from '../../support/internet.ts'
import { until } from '../../support/wait.ts'
import { ANY, addressOf, homeOf, meet, SINGLE, startAt, VISITOR } from './scenes.ts'

export async function runDualStack(internet: Internet): Promise<void> {
  internet.name('node.example', ip4(11), ip6(11))
  await startAt(internet, await internet.server('server', 11, [4, 6]), {
    ...SINGLE,
    listen: [ANY[4], ANY[6]]
  })
  const bootstrap = ['/dns/node.example/tcp/4001']
  const laptop = async (
    host: number,
    kind: Router,
    versions: IpVersion[],
    options?: CreateNodeOptions
  ) => {
    const home = await homeOf(internet, host, kind, versions)
    internet.tunnel(home.router)
    return startAt(internet, home.laptop, { ...VISITOR, bootstrap, ...options })
  }
  const rented = async (host: number, options: CreateNodeOptions) =>
    startAt(internet, await internet.server(`IPv6 ${host}`, host, [6]), {
      visitor: true,
      bootstrap,
      ...options
    })
  const [ann, ben, eve, joe, seeder, announced] = await Promise.all([
    laptop(101, 'symmetric', [4, 6], { listen: [ANY[4], ANY[6]], bootstrap: [addressOf(4, 11)] }),
    laptop(102, 'symmetric', [4, 6], { listen: [ANY[6], ANY[4]] }),
    laptop(103, 'port-restricted', [4]),
    laptop(104, 'port-restricted', [4, 6], { bootstrap: [addressOf(6, 11)] }),
    rented(21, { listen: [ANY[6]] }),
    rented(22, { listen: [ANY[6]], announce: [addressOf(6, 22)] })
  ])

  assert.match(
    await meet(ann, ben, 'direct'),
    /^\/ip6\/.*\/udp\//,
    'only IPv6 gets through two symmetric NATs'
  )
  assert.match(
    await meet(eve, joe, 'direct'),
    /^\/ip4\/.*\/udp\//,
    'a laptop that has joined by IPv6 punches with IPv4 too'
  )
  const hasRelay = () =>
    seeder.run(({ node }) => node.addresses().some((one) => /^\/ip4.*p2p-circuit/.test(one)))
  await until(hasRelay, 'a relay for the version that a visiting node lacks')
  assert.match(await meet(eve, seeder), /p2p-circuit/)
  assert.ok(
    (await meet(joe, seeder)).startsWith(addressOf(6, 21)),
    'a proved address comes before a relay'
  )
  // A node with `announce` takes no relays, so this dial has to go through the server, which has
  // both IP versions.
  assert.match(await meet(eve, announced), /p2p-circuit/)
  console.log('all pairs have connected, and directly where they have an IP version in common')
}
