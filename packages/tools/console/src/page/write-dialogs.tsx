// The console's dialogs for changing an object (docs/build/objects.md). A put creates or replaces
// a plain value. An object with code takes a value only as an update, and decides about its delete.
import { useState } from 'preact/hooks'
import { asUser } from './acting.tsx'
import { type Access, type ApiError, ask, jsonOf, may, objectPath, withPayload } from './api.ts'
import { Check, Field, OrderedBox } from './controls.tsx'
import { RequestButton, RequestDialog, showDialog } from './dialogs.tsx'
import { forgetDraft, readDraft, useDraft } from './drafts.ts'
import { goTo, linkTo } from './hooks.ts'
import { keyIn } from './keys.ts'
import { loadObject, type ObjectState, unlessMissing } from './object-state.ts'
import { KeyName } from './parts.tsx'
import { jsonText } from './text.ts'
import { Value } from './value.tsx'

interface Put {
  readonly access: Access
  /** The key. If absent, the user enters it. */
  readonly name?: string
  /** The object that the put replaces. If absent, the put only creates. */
  readonly replaced?: ObjectState
  /** The index of the version from which the user starts. */
  readonly start?: number
}

export function showPutDialog(put: Put): void {
  showDialog((close) => <PutDialog {...put} onClose={close} />)
}

/** Finds the JSON form of a value that JSON lacks. */
const JSON_FORM = /\{\s*"\$(?:object|bytes|bigint|number)":/

function PutDialog({
  access,
  name,
  replaced,
  start = 0,
  onClose
}: Put & { readonly onClose: () => void }) {
  const versions = replaced?.versions ?? []
  const isMerge = versions.length > 1
  const draftName = JSON.stringify(['put', name, isMerge && start])
  const [isResumed] = useState(() => readDraft(draftName) !== undefined)
  const [initial] = useState(() => (replaced === undefined ? '' : jsonText(versions[start]?.value)))
  // The draft keeps the context of the value from which it began. So a put of the draft fails if
  // the value has changed since, instead of overwriting it.
  const [draft, change] = useDraft(draftName, {
    key: '',
    isOrdered: false,
    text: initial,
    context: replaced?.context
  })
  const key = name ?? keyIn(draft.isOrdered, draft.key)
  /** What the key held when a put last failed its condition. */
  const [found, setFound] = useState<{ key: string; object: ObjectState | undefined }>()
  const obstacle = found?.key === key ? found : undefined
  const put = async () => {
    // After a failed condition, the user has seen what the key holds now, and this put replaces
    // that. An object with code is never replaced, so the old context stays.
    const context =
      obstacle === undefined || obstacle.object?.isActive ? draft.context : obstacle.object?.context
    await putValue(key, draft.text, context).catch(async (error: ApiError) => {
      if (error.code === 'PRECONDITION_FAILED')
        setFound({ key, object: await loadObject(key, access).catch(unlessMissing) })
      throw error
    })
    forgetDraft(draftName)
    goTo(linkTo('objects', key))
  }
  const { verb = isMerge ? 'Merge' : 'Put', advice } = obstacle ? wayAround(obstacle.object) : {}
  return (
    <RequestDialog
      title={
        isMerge ? 'Merge the versions' : name === undefined ? 'Put a value' : 'Put a new value'
      }
      verb={verb}
      advice={advice === undefined ? {} : { PRECONDITION_FAILED: advice }}
      send={put}
      onCancel={() => forgetDraft(draftName)}
      onClose={onClose}
    >
      {name === undefined ? (
        <>
          <Field label="Key" value={draft.key} onText={(key) => change({ key })} required />
          <OrderedBox checked={draft.isOrdered} onChange={(isOrdered) => change({ isOrdered })} />
        </>
      ) : (
        <Key name={name} />
      )}
      <label>
        Value, as JSON or plain text
        <textarea
          rows={obstacle === undefined ? 10 : 5}
          value={draft.text}
          onInput={({ currentTarget }) => change({ text: currentTarget.value })}
          required
          spellcheck={false}
        />
      </label>
      {isResumed && <p class="quiet">This is the draft that you left. Cancel discards it.</p>}
      {JSON_FORM.test(initial) && (
        <p class="quiet">
          JSON has no dates, maps, sets, bytes or bigints, so forms such as <code>$object</code>{' '}
          stand for them here. Keep a form to keep the type.
        </p>
      )}
      {obstacle?.object?.isActive === false && (
        <div>
          <p class="quiet">The key now holds:</p>
          {obstacle.object.versions?.map(({ value }, at) => (
            <Value key={at} value={value} lines={6} />
          ))}
        </div>
      )}
    </RequestDialog>
  )
}

/** @param context names the versions to replace. Without it, the put only creates. */
async function putValue(key: string, text: string, context: string | undefined): Promise<unknown> {
  const value = `"value": ${jsonOf(text)}`
  if (context === undefined)
    return ask('PUT', asUser(objectPath(key)), {
      json: `{${value}}`,
      headers: { 'if-none-match': '*' }
    })
  // An edit changes the value and nothing else.
  return ask('PUT', asUser(objectPath(key, '?set=true')), {
    json: `{${value}, "ttl": "keep"}`,
    headers: { 'if-match': `"${context}"` }
  })
}

/**
 * The button's label and the advice after a put has failed its condition.
 * @param object what the key holds now; undefined if nothing
 */
function wayAround(object: ObjectState | undefined): { verb?: string; advice?: string } {
  if (object === undefined)
    return {
      verb: 'Create it',
      advice: 'The object has been deleted meanwhile. You can create it again.'
    }
  if (!object.isActive)
    return { verb: 'Replace it', advice: 'You can replace the value above with yours.' }
  const advice =
    'The key holds an object with code, which a value never replaces. Open the object to update or delete it.'
  return { advice }
}

function Key({ name }: { readonly name: string }) {
  return (
    <p>
      Key <KeyName name={name} />
    </p>
  )
}

/** @param resolves the context of a conflict, which the update then resolves */
export function UpdateButton({
  name,
  resolves
}: {
  readonly name: string
  readonly resolves?: string
}) {
  const update = async (form: FormData) => {
    const { body } = await ask('PUT', asUser(objectPath(name)), {
      json: `{"value": ${jsonOf(String(form.get('value')) || 'null')}}`,
      headers: {
        'halley-update': 'true',
        ...(resolves !== undefined && { 'halley-context': resolves })
      }
    })
    if (body.value !== undefined)
      return (
        <>
          <p class="quiet">The object answered:</p>
          <Value value={body.value} />
        </>
      )
    return (
      body.versions.length === 0 && (
        <p>The object accepted the value, and its state stays as it was.</p>
      )
    )
  }
  const [label, title, verb] =
    resolves === undefined
      ? ['Update', 'Update the object', 'Update']
      : ['Resolve with an update', 'Resolve the conflict', 'Resolve']
  return (
    <RequestButton label={label} title={title} verb={verb} closeLabel="Close" send={update}>
      <Key name={name} />
      <label>
        Value, as JSON or plain text
        <textarea name="value" rows={6} placeholder="null" spellcheck={false} />
      </label>
      <p class="quiet">
        The object’s <code>onUpdate</code> receives the value, and decides what happens.
        {resolves !== undefined &&
          ' It runs on the last version, which then replaces the others. Of those, only the crdt fields are kept.'}
      </p>
    </RequestButton>
  )
}

export function DeleteButton(props: {
  readonly name: string
  readonly access: Access
  readonly shown: ObjectState
  readonly isInstance: boolean
}) {
  const { name, access, shown, isInstance } = props
  const hasOnDelete = shown.handlers.includes('onDelete')
  const mayForce = shown.isActive && may(access, 'operate')
  const remove = async (form: FormData) => {
    const path = objectPath(name)
    const payload = String(form.get('payload') ?? '')
    await ask(
      'DELETE',
      form.has('force') ? `${path}?force=true` : asUser(withPayload(path, payload))
    )
    goTo(linkTo('objects'))
  }
  const advice = mayForce ? { REFUSED: FORCE, NOT_OWNER: FORCE } : {}
  return (
    <RequestButton
      label="Delete"
      title="Delete the object?"
      verb="Delete"
      isDanger
      advice={advice}
      send={remove}
    >
      <p>
        <KeyName name={name} /> will be deleted from all nodes.
        {shown.isActive && ` ${whoMayDelete(hasOnDelete, isInstance)}`}
      </p>
      {hasOnDelete && !isInstance && <Field name="payload" label="Payload for onDelete, as JSON" />}
      {mayForce && (
        <Check name="force">Force: delete it whoever created it, and do not run onDelete</Check>
      )}
    </RequestButton>
  )
}

const FORCE = 'To delete the object all the same, tick “Force”.'

function whoMayDelete(hasOnDelete: boolean, isInstance: boolean): string {
  if (isInstance)
    return 'The onDelete of its class decides. Without one, only the creator of the class may.'
  return hasOnDelete
    ? 'Its onDelete must allow that, by returning true.'
    : 'It has no onDelete, so only its creator may do that.'
}
