// The founder of a tenant invites a user by e-mail address, and later removes him, while his page
// watches the issues. The network is simulated.
//
//  node examples/tenants/run.ts
import type { HalleyError } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import type { Print } from '../support/local-network.ts'
import type Account from './account.ts'
import type Issue from './issue.ts'
import type Org from './org.ts'

export async function deploy(network: TestNetwork): Promise<void> {
  for (const name of ['account', 'org', 'issue']) {
    const code = await readObject(new URL(`./${name}.ts`, import.meta.url))
    await network.nodes[0]!.classes.deploy(name, { code })
  }
}

export async function runExample(print: Print): Promise<void> {
  const network = await createTestNetwork({ nodes: 3 })
  await inviteAndRemove(network, print).finally(() => network.close())
}

async function inviteAndRemove(network: TestNetwork, print: Print): Promise<void> {
  await deploy(network)
  const as = (user: string) => network.nodes[0]!.as(user)
  for (const [user, email] of [
    ['ben', 'ben@example.com'],
    ['eve', 'Ben@Example.com']
  ] as const) {
    const registering = as(user).object<Account>('account', user).setEmail(email)
    const outcome = await registering.then(
      () => 'done',
      ({ code }: HalleyError) => code
    )
    print(`${user} registers ${email}: ${outcome}`)
  }

  const acme = as('ann').object<Org>('org', 'acme')
  await acme.create()
  await as('ann').object<Issue>('issue', '1').open('acme', 'Fix the door')
  const page = as('ben').queries<typeof Issue>('issue').list.watch('acme', ['open', 'started'])
  const showPage = async () => {
    const { value, error } = (await page.next()).value!
    print(
      `  ben sees: ${error?.code ?? (value?.items.map(({ fields }) => fields.title).join(', ') || 'nothing')}`
    )
  }
  print('ann creates acme, and opens an issue')
  await showPage()

  print('ann invites ben@example.com')
  const ben = await as('ann').queries<typeof Account>('account').find('ben@example.com')
  await acme.add(ben!)
  await showPage()

  print('ben closes the issue')
  await as('ben').object<Issue>('issue', '1').setStatus('closed')
  await showPage()

  print('ann removes ben')
  await acme.remove('ben')
  await showPage()
  await page.return()
}

if (import.meta.main) await runExample(console.log)
