// The dialog of the console's Code section that deploys the draft. It first shows what a dry run
// says the deploy would do (docs/build/objects.md, "New code").
import { sha256 } from '@noble/hashes/sha2.js'
import { asUser } from './acting.tsx'
import type { Advice } from './advice.ts'
import { type Access, ask, type Json, objectPath } from './api.ts'
import { Button } from './controls.tsx'
import { Dialog, RequestDialog, showDialog } from './dialogs.tsx'
import { linkTo, useLoaded } from './hooks.ts'
import { type Inspected, inspect, unlessMissing } from './object-state.ts'
import { KeyName, Loading } from './parts.tsx'
import { Value } from './value.tsx'

interface Deploy {
  readonly name: string
  readonly code: string
  readonly access: Access
  readonly onDeployed: () => void
}

const ADVICE: Advice = {
  HANDLER_THREW: 'Nothing was changed. Correct the code in the editor.',
  PRECONDITION_FAILED: 'The key has been taken meanwhile. Read above what a deploy does now.'
}

export function showDeployDialog(deploy: Deploy): void {
  showDialog((close) => <DeployDialog {...deploy} onClose={close} />)
}

function DeployDialog({
  name,
  code,
  access,
  onDeployed,
  onClose
}: Deploy & { readonly onClose: () => void }) {
  const post = (query: string, headers = {}) =>
    ask('POST', asUser(objectPath(name, `/code${query}`)), {
      json: JSON.stringify({ code }),
      headers
    })
  const { value: plan, error } = useLoaded(async () => {
    const before = await inspect(name, access).catch(unlessMissing)
    return { before, state: (await post('?dryRun=true')).body.value }
  }, [])
  const deploy = async () => {
    // If the dialog has shown that the key is free, the request may only create. It must not
    // replace the code of an object that somebody has put there since.
    await post('', plan?.before === undefined ? { 'if-none-match': '*' } : {})
    onDeployed()
    showDialog((close) => <Deployed name={name} onClose={close} />)
  }
  return (
    <RequestDialog
      title="Deploy the code?"
      verb="Deploy"
      isDisabled={plan === undefined}
      advice={ADVICE}
      send={deploy}
      onClose={onClose}
    >
      {plan === undefined ? (
        <Loading error={error} advice={ADVICE} kind="quiet" />
      ) : (
        <>
          <Effect name={name} code={code} before={plan.before} />
          {plan.state !== undefined && <Value value={plan.state} />}
        </>
      )}
    </RequestDialog>
  )
}

function Effect({
  name,
  code,
  before
}: {
  name: string
  code: string
  before: Inspected | undefined
}) {
  const key = <KeyName name={name} />
  if (before === undefined) return <p>This creates the object {key}. Its state will be:</p>
  const { versions } = before.inspection
  const hash = sha256(new TextEncoder().encode(code)).toHex()
  if (versions.every(({ codeHash }: Json) => codeHash === hash))
    return <p>The object {key} has this code already, so no onUpgrade runs. Its state stays:</p>
  if (versions.length > 1)
    return (
      <p>
        The object {key} has {versions.length} concurrent versions, and each gets this code. Its
        onMerge then merges them, and what that leaves out is lost. Without one, they may stay in
        conflict. The latest state will be:
      </p>
    )
  if (!before.isActive)
    return (
      <p>
        The plain value under {key} becomes the state of this code, and then takes only updates:
      </p>
    )
  return <p>This replaces the code of the object {key}. It keeps its state, which will be:</p>
}

function Deployed({ name, onClose }: { readonly name: string; readonly onClose: () => void }) {
  return (
    <Dialog title="Deployed" onClose={onClose}>
      <p>
        The nodes that store <KeyName name={name} /> now run the new code.
      </p>
      <div class="row end">
        <Button onClick={onClose}>Keep editing</Button>
        <a class="button primary" href={linkTo('objects', name)}>
          Open the object
        </a>
      </div>
    </Dialog>
  )
}
