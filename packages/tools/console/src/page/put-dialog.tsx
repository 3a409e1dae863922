// The console's dialog for editing an object's value and putting it.
import { useState } from 'preact/hooks'
import { asUser } from './acting.tsx'
import { ask, jsonOf, objectPath } from './api.ts'
import { Field, OrderedBox, RequestDialog } from './controls.tsx'
import { keyIn } from './keys.ts'
import { KeyName } from './parts.tsx'

interface PutDialogProps {
  /** The key. If absent, the user enters it. */
  readonly name?: string
  /** The current value, as JSON. */
  readonly text?: string
  /** The context, which names the versions that the put replaces. */
  readonly context?: string | undefined
  /** Whether the text replaces several concurrent versions. */
  readonly isMerge?: boolean
  /** Whether the object has code, whose onUpdate decides about the put. */
  readonly isActive?: boolean
  readonly onClose: () => void
  readonly onDone: (key: string) => void
}

export function PutDialog(props: PutDialogProps) {
  const { name, isMerge = false, isActive = false, onClose, onDone } = props
  const [typed, setTyped] = useState('')
  const [isOrdered, setOrdered] = useState(false)
  const key = name ?? keyIn(isOrdered, typed)
  const [text, setText] = useState(props.text ?? '')
  // Fixed when the dialog opens, so that it matches the text. The page keeps loading later versions.
  const [condition] = useState(() => conditionOf(props))
  const put = async () => {
    // An edit changes the value and nothing else.
    const isEdit = 'if-match' in condition
    await ask('PUT', asUser(objectPath(key, isEdit ? '?set=true' : '')), {
      json: `{"value": ${jsonOf(text)}${isEdit ? ', "ttl": "keep"' : ''}}`,
      headers: condition
    })
    onDone(key)
  }
  const title = isMerge ? 'Merge the versions' : name === undefined ? 'Put a value' : 'Put a new value'
  return (
    <RequestDialog title={title} verb={isMerge ? 'Merge' : 'Put'} send={put} onClose={onClose}>
      {name === undefined ? (
        <Field label="Key" value={typed} onText={setTyped} required />
      ) : (
        <p>
          Key <KeyName name={name} />
        </p>
      )}
      {name === undefined && <OrderedBox checked={isOrdered} onChange={setOrdered} />}
      <label>
        Value, as JSON or plain text
        <textarea
          rows={10}
          value={text}
          onInput={({ currentTarget }) => setText(currentTarget.value)}
          required
          spellcheck={false}
        />
      </label>
      {isActive && (
        <p class="quiet">This object has code, so its onUpdate handler decides what happens to the value.</p>
      )}
      {name === undefined && <p class="quiet">If this key is already in use, nothing is written.</p>}
    </RequestDialog>
  )
}

/** The precondition that prevents a lost update. An object with code takes a value only as an update, and
 * handles concurrent ones itself. An update with the context resolves its conflict. */
function conditionOf({ context, isActive, isMerge }: PutDialogProps): Record<string, string> {
  if (isActive && isMerge && context !== undefined)
    return { 'halley-update': 'true', 'halley-context': context }
  if (isActive) return { 'halley-update': 'true' }
  return context === undefined ? { 'if-none-match': '*' } : { 'if-match': `"${context}"` }
}
