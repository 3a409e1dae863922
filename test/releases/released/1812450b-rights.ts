// What 1812450b stored follows today's rule: only its creator may deploy to an object or a class,
// or delete it if it has no onDelete. That release did not have the rule, so its archive has no
// such steps.
import type { TestContext } from 'node:test'
import { checkStep, type Step, type Target } from './1812450b-steps.ts'

/** Through which node a step is sent. The first has stored all entries, and so is their creator. */
const [CREATOR, OTHER] = [{ through: 0 }, { through: 1 }]
const FORCE = { options: { force: true } }
const GONE = { do: 'get', gives: { found: false } }

const deployTill = (...flags: string[]) => ({
  do: 'command',
  args: ['deploy', 'second/till.ts', ...flags]
})
const removeTill = { do: 'command', args: ['class', 'remove', 'till', '--yes'] }

/** On an open network, every other node is a stranger. */
export async function checkCreatorsRights(t: TestContext, target: Target): Promise<void> {
  const check = checker(t, target)
  for (const isOrdered of [false, true]) {
    // No step of the archive has deployed to it, so its creator is the one that the release noted.
    await check('only the creator changes an object', 'objects/counter', isOrdered, [
      { do: 'deploy', source: 'bare-2.js', ...OTHER, fails: 'REFUSED' },
      { do: 'deploy', source: 'bare-2.js', options: { dryRun: true }, ...OTHER, fails: 'REFUSED' },
      { do: 'put', source: 'bare-2.js', ...OTHER, fails: 'REFUSED' },
      { do: 'delete', ...OTHER, fails: 'REFUSED' },
      { do: 'deploy', source: 'bare-2.js', ...CREATOR },
      { do: 'get', gives: { value: { count: 0.1 + 0.2, text: '', added: true } } }
    ])
    await check('only the creator deletes an object', 'objects/syntax', isOrdered, [
      { do: 'delete', ...OTHER, fails: 'REFUSED' },
      { do: 'delete', ...CREATOR, gives: { found: true } },
      GONE
    ])
  }
  await checkForce(check)
  // Every class of this network has an owner, so the node that deployed it has no rights.
  await check('only the owner changes a class', 'till/payer', true, [
    { ...deployTill(), ...CREATOR, fails: 'NOT_OWNER' },
    { ...removeTill, ...OTHER, fails: 'NOT_OWNER' },
    { do: 'delete', ...CREATOR, fails: 'NOT_OWNER' },
    { do: 'delete', asOwner: 'eve', ...OTHER, fails: 'NOT_OWNER' },
    { do: 'delete', ...FORCE, ...OTHER, fails: 'NOT_OWNER' },
    { do: 'read', method: 'show', gives: { value: ['paid'] } },
    { ...deployTill('--owner-key', 'keys/owner.pem'), ...OTHER },
    { do: 'read', method: 'count', gives: { value: 1 } },
    { do: 'delete', asOwner: 'owner', ...OTHER, gives: { found: true } }
  ])
}

/** In a cluster with a secret, every node is the creator. */
export async function checkMembersRights(t: TestContext, target: Target): Promise<void> {
  const check = checker(t, target)
  for (const isOrdered of [false, true])
    await check('any node changes an object', 'objects/counter', isOrdered, [
      { do: 'deploy', source: 'bare-2.js', ...OTHER },
      { do: 'delete', ...OTHER, gives: { found: true } },
      GONE
    ])
  await checkForce(check)
  await check('any node changes a class', 'till/payer', true, [
    { ...deployTill(), ...OTHER },
    { do: 'read', method: 'count', gives: { value: 1 } },
    { do: 'delete', ...OTHER, gives: { found: true } }
  ])
}

/**
 * Both objects have an onDelete that refuses everybody, and the owner of the first has renounced
 * it.
 */
async function checkForce(check: ReturnType<typeof checker>): Promise<void> {
  const steps = [
    { do: 'delete', ...CREATOR, fails: 'REFUSED' },
    { do: 'delete', ...FORCE, ...OTHER, gives: { found: true } },
    GONE
  ]
  await check('an operator forces a delete', 'owners/renounced', false, steps)
  await check('an operator forces a delete', 'objects/tickets', true, steps)
}

function checker(t: TestContext, target: Target) {
  return (what: string, key: string, isOrdered: boolean, steps: readonly Step[]) =>
    t.test(`${what}: ${isOrdered ? 'ordered ' : ''}${key}`, async () => {
      for (const step of steps) await checkStep(target, { key, ...step }, isOrdered)
    })
}
