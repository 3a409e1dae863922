// The console's code editor as a component. The editor itself (code-mirror.ts) is loaded only when one is shown.
import { useEffect, useRef } from 'preact/hooks'
import type { CodeEditor, Fault } from './code-mirror.ts'

interface EditorProps {
  readonly text: string
  /** Change this to replace what the user has typed with `text`. Without `onChange`, every new text is shown. */
  readonly version?: unknown
  readonly label: string
  /** If absent, the editor is read-only. */
  readonly onChange?: (text: string) => void
  /** The error to mark in the code. */
  readonly fault?: Fault | undefined
}

export function Editor({ text, version, label, onChange, fault }: EditorProps) {
  const place = useRef<HTMLDivElement>(null)
  const editor = useRef<CodeEditor>(undefined)
  const given = useRef({ text, fault, onChange })
  given.current = { text, fault, onChange }
  useEffect(() => {
    let isGone = false
    void import('./code-mirror.ts').then(
      ({ createEditor }) => {
        if (isGone || place.current === null) return
        const { onChange } = given.current
        editor.current = createEditor(place.current, given.current.text, {
          label,
          ...(onChange && { onChange: (text: string) => given.current.onChange?.(text) })
        })
        editor.current.mark(given.current.fault)
      },
      () => place.current?.replaceChildren('The editor could not be loaded. Load the page again.')
    )
    return () => {
      isGone = true
      editor.current?.destroy()
    }
  }, [label])
  // What the user types comes back as `text`, but late, and would undo the characters typed since. So only a new `version` replaces the text.
  const shown = onChange === undefined ? text : version
  useEffect(() => editor.current?.setText(given.current.text), [shown])
  useEffect(() => editor.current?.mark(fault), [fault])
  return <div class="editor" ref={place} />
}
