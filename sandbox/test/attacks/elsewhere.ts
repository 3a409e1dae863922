// Prints how each step of each attack ends, from the last attack to the first. attacks.test.ts
// starts this as a process, and compares what it prints with its own results.
import { createSandbox } from '../../src/index.ts'
import { comparable } from '../support.ts'
import { invocationOf, stepsOf } from './attack.ts'
import { readAttacks } from './catalogue.ts'

const sandbox = await createSandbox({ workers: 0 })
const outcomes: string[] = []
for (const { attack } of (await readAttacks()).toReversed())
  for (const source of Object.values(attack.cases).toReversed())
    for (const step of stepsOf(source).toReversed())
      outcomes.push(comparable(await sandbox.invoke(invocationOf(step))))
process.stdout.write(JSON.stringify(outcomes.toReversed()))
await sandbox.close()
