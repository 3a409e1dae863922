// Keeps what the user has typed and not yet sent, so that it survives a closed dialog, another
// section and a reload. Like the token, drafts are forgotten when the browser's tab is closed.
import { useState } from 'preact/hooks'

const PREFIX = 'halley-draft '

/** The drafts that sessionStorage had no room for. They last until a reload. */
const oversized = new Map<string, unknown>()

export function readDraft<T>(name: string): T | undefined {
  return (
    (oversized.get(name) as T) ??
    JSON.parse(sessionStorage.getItem(PREFIX + name) ?? 'null') ??
    undefined
  )
}

export function keepDraft(name: string, draft: unknown): void {
  forgetDraft(name)
  try {
    sessionStorage.setItem(PREFIX + name, JSON.stringify(draft))
  } catch {
    oversized.set(name, draft)
  }
}

export function forgetDraft(name: string): void {
  oversized.delete(name)
  sessionStorage.removeItem(PREFIX + name)
}

/** A component's state that is kept as a draft from its first change on. */
export function useDraft<T extends object>(name: string, initial: T) {
  const [draft, setDraft] = useState(() => readDraft<T>(name) ?? initial)
  const change = (changes: Partial<T>): void =>
    setDraft((before) => {
      const after = { ...before, ...changes }
      keepDraft(name, after)
      return after
    })
  return [draft, change] as const
}
