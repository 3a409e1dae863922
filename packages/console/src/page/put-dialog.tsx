// The window in which a value is typed and put.
import { useState } from 'preact/hooks'
import { ApiError, ask, objectPath } from './api.ts'
import { Dialog, Name, Problem } from './parts.tsx'

interface PutDialogProps {
  /** Absent: the user names it. */
  readonly name?: string
  /** What is there, as JSON. */
  readonly text?: string
  /** Of the versions that the put supersedes. */
  readonly context?: string | undefined
  /** There are several, and the text is to replace them all. */
  readonly isMerge?: boolean
  /** The object has code, which decides. */
  readonly isActive?: boolean
  readonly onClose: () => void
  readonly onDone: (key: string) => void
}

export function PutDialog(props: PutDialogProps) {
  const { name, isMerge = false, isActive = false, onClose, onDone } = props
  const [key, setKey] = useState(name ?? '')
  const [text, setText] = useState(props.text ?? '')
  const [error, setError] = useState<ApiError>()
  const [isSending, setSending] = useState(false)
  // Of what the text was taken from: the page goes on loading later versions.
  const [condition] = useState(() => conditionOf(props))
  const put = async () => {
    setSending(true)
    try {
      // An edit changes the value and nothing else.
      const isEdit = 'if-match' in condition
      await ask('PUT', objectPath(key, isEdit ? '?set=true' : ''), {
        json: `{"value": ${jsonOf(text)}${isEdit ? ', "ttl": "keep"' : ''}}`,
        headers: condition
      })
      onDone(key)
    } catch (thrown) {
      setError(thrown as ApiError)
    }
    setSending(false)
  }
  const title = isMerge ? 'Merge the versions' : name === undefined ? 'Put a value' : 'Put a new value'
  return (
    <Dialog title={title} onClose={onClose}>
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault()
          void put()
        }}
      >
        {name === undefined ? (
          <label>
            Key
            <input
              value={key}
              onInput={({ currentTarget }) => setKey(currentTarget.value)}
              required
              autocomplete="off"
              spellcheck={false}
            />
          </label>
        ) : (
          <p>
            Key <Name text={name} />
          </p>
        )}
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
          <p class="quiet">The object is active: its onUpdate decides what becomes of the value.</p>
        )}
        {name === undefined && (
          <p class="quiet">If there is an object under this key already, nothing is written.</p>
        )}
        <Problem error={error} />
        <div class="row end">
          <button type="button" onClick={onClose}>
            Cancel
          </button>
          <button type="submit" class="primary" disabled={isSending}>
            {isMerge ? 'Merge' : 'Put'}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

/** So that no change is lost that somebody else has made meanwhile. An active object can tell by itself. */
function conditionOf({ context, isActive }: PutDialogProps): Record<string, string> {
  if (isActive) return {}
  return context === undefined ? { 'if-none-match': '*' } : { 'if-match': `"${context}"` }
}

/**
 * The text itself if it is JSON, because reading and writing it would round large numbers.
 * @throws ApiError if it begins like JSON and is none, which is a mistake
 */
function jsonOf(text: string): string {
  try {
    JSON.parse(text)
    return text
  } catch (error) {
    if (!/^\s*["[{]/.test(text)) return JSON.stringify(text)
    throw new ApiError({ code: 'JSON_INVALID', message: `this is no JSON: ${(error as Error).message}` })
  }
}
