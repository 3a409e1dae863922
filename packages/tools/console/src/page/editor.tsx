// The console's code editor as a component. The editor itself (code-mirror.ts) is loaded only when
// one is shown.
import { useEffect, useRef } from 'preact/hooks'
import type { Fault } from './code-mirror.ts'
import { useWidget } from './hooks.ts'

interface EditorProps {
  readonly text: string
  /**
   * Change this to replace what the user has typed with `text`. Without `onChange`, every new text
   * is shown.
   */
  readonly version?: unknown
  readonly label: string
  /** If absent, the editor is read-only. */
  readonly onChange?: (text: string) => void
  /** The error to mark in the code. */
  readonly fault?: Fault | undefined
}

const loadEditor = () => import('./code-mirror.ts')

export function Editor({ text, version, label, onChange, fault }: EditorProps) {
  const given = useRef({ text, onChange })
  given.current = { text, onChange }
  const { place, widget: editor } = useWidget('editor', loadEditor, ({ createEditor }, element) => {
    const made = createEditor(
      element,
      text,
      label,
      onChange && ((typed) => given.current.onChange?.(typed))
    )
    made.mark(fault)
    return made
  })
  // What the user types comes back as `text`, but late, and would undo the characters typed since.
  // So only a new `version` replaces the text.
  const shown = onChange === undefined ? text : version
  useEffect(() => editor.current?.setText(given.current.text), [shown])
  useEffect(() => editor.current?.mark(fault), [fault])
  return <div class="editor" ref={place} />
}
