// What `halley dev --json` prints for an application, one line for each event. The plugin for Vite
// reads them (../vite/plugin.ts).

export interface Place {
  /** An absolute path. */
  readonly file: string
  readonly line?: number
  readonly column?: number
}

/** `text` is what the command prints without `--json`. */
export type DevEvent = { readonly text: string } & (
  | { readonly event: 'started'; readonly node: string; readonly page: string }
  /** `source`: the file of the class or the workflow. */
  | { readonly event: 'deployed'; readonly source: string }
  /** The file was deleted or renamed. */
  | { readonly event: 'removed'; readonly source: string }
  /** Without a `source`, the error concerns the project or its page. */
  | { readonly event: 'failed'; readonly source?: string; readonly place?: Place }
  /** `isBug`: the code has failed unexpectedly, rather than thrown a `Refusal`. */
  | { readonly event: 'logged'; readonly isBug: boolean; readonly place?: Place }
)
