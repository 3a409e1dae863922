// The public types of `node.releases`. A release is one deploy of a whole application: the code of
// its classes and workflows, and its page (docs/build/pages.md).
import type { PageFile } from '@halley/class-model'
import type { ClassView, Ownership } from '../classes/api.ts'

export type { PageFile }

export interface Releases {
  /** The last ten, the latest last. The current one is the latest that is not rolled back. */
  list(): Promise<readonly Release[]>
  /**
   * Makes a page the current one, and records which code goes with it. If neither differs from the
   * current release, that one stays.
   * @throws HalleyError CLASS_UNKNOWN, NOT_OWNER; REQUEST_INVALID, also if a piece was not
   *   uploaded; VALUE_TOO_LARGE
   */
  add(release: ReleaseOptions): Promise<Release>
  /**
   * Takes back the last deploy: the classes that the current release has changed get their earlier
   * code and canaries, and then the earlier page is served. If classes were deployed without a
   * release since, only these go back, and the current release stays.
   * @throws HalleyError RELEASE_UNKNOWN, CLASS_UNKNOWN, NOT_OWNER
   */
  rollback(ownership?: Ownership): Promise<{
    /** The release that is current after the rollback. */
    readonly release: Release
    /** The classes that the rollback has deployed again. */
    readonly classes: readonly ClassView[]
  }>
  /**
   * Checks the files of a page, and returns the hashes of the pieces that have to be uploaded.
   * @throws HalleyError as `add`
   */
  missing(page: readonly PageFile[]): Promise<readonly string[]>
  /**
   * Stores a piece of a file, and returns its hash. A later release removes it if none uses it
   * within an hour.
   */
  upload(piece: Uint8Array): Promise<string>
  /** The files of the page with this hash. @throws HalleyError RELEASE_UNKNOWN */
  files(page: string): Promise<readonly PageFile[]>
  /** The contents of such a file. @throws HalleyError RELEASE_UNKNOWN */
  read(file: PageFile): Promise<Uint8Array>
}

export interface ReleaseOptions extends Ownership {
  /**
   * The names of the classes and workflows, which are deployed already. Those of the current
   * release are included anyway. Default: none.
   */
  readonly classes?: readonly string[]
  /** `null` for none. Default: the current page. */
  readonly page?: readonly PageFile[] | null
  /**
   * The number of an earlier release, whose page becomes the current one. The later releases count
   * as rolled back. Default: none.
   */
  readonly returnTo?: number
}

export interface Release {
  /** The number of the release. Later releases have higher numbers. */
  readonly number: number
  /** Milliseconds since 1970. */
  readonly at: number
  /** The number of the release that was current before it. */
  readonly follows?: number
  /**
   * The classes, each with the SHA-256 of its code. During a canary, `share` is the SHA-256 of the
   * code that `percent` of the instances have.
   */
  readonly classes: readonly {
    /** The name of the class. */
    readonly name: string
    /** The SHA-256 of its code. */
    readonly hash: string
    /** During a canary: the SHA-256 of the code that `percent` of the instances have. */
    readonly share?: string
    /** During a canary: the percentage of the instances that have the code `share`. */
    readonly percent?: number
  }[]
  /** The names of the classes that its deploy has changed. A stored release may lack it. */
  readonly changed?: readonly string[]
  /** The web page of the release, if it has one. */
  readonly page?: {
    /** The hash that identifies the page. */
    readonly hash: string
    /** How many files it has. */
    readonly files: number
    /** The size of all its files, in bytes. */
    readonly bytes: number
  }
  /**
   * The pages of releases that have left the list, the latest first, and when each left. They stay
   * for a day, for open tabs.
   */
  readonly retiredPages?: readonly {
    /** The hash that identifies the page. */
    readonly hash: string
    /** When its release left the list, in milliseconds since 1970. */
    readonly at: number
  }[]
  /**
   * The public key of the [owner](../build/deploying.md#owners) of all releases, if they have one.
   */
  readonly owner?: string
  /** A rollback has taken this release back. */
  readonly isRolledBack?: true
}
