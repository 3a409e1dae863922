// Asks the agent a question at a real node, and approves its refund. A small server on loopback
// plays the model.
//
//   node examples/agent/run.ts
import { readObject } from 'halley-dht/object'
import { type Print, withNodes } from '../support/local-network.ts'
import type Account from './account.ts'
import type agent from './agent.ts'
import { startModel } from './model.ts'

export async function runExample(print: Print): Promise<void> {
  const model = await startModel()
  await withNodes(
    1,
    async ([node]) => {
      for (const name of ['account', 'agent'])
        await node!.classes.deploy(name, {
          code: await readObject(new URL(`./${name}.ts`, import.meta.url))
        })
      for (const item of ['tea', 'pot', 'pot'])
        await node!.object<Account>('account', 'ann').bill(item, 3_000)

      const runAs = (user: string, claims = {}) =>
        node!.workflow<typeof agent>('agent', 'ticket-1', { actAs: { user, claims } })
      const question = 'Why did I pay for two pots?'
      print(`ann: ${question}`)
      await runAs('ann').start(question)
      for await (const { value } of runAs('ann').watch<string>()) {
        if (!value?.progress?.startsWith('waiting')) continue
        print(`  ${value.progress}`)
        break
      }
      await runAs('ann')
        .signal('approve R-3', true)
        .catch(({ code }) => print(`  ann approves it herself: ${code}`))
      await runAs('bob', { role: 'staff' }).signal('approve R-3', true)
      print('  bob approves it')
      print(`agent: ${await runAs('ann').result()}`)
    },
    { n: 1, webhooks: { model: model.destination } }
  ).finally(model.close)
}

if (import.meta.main) await runExample(console.log)
