// Computes and checks the audience (the claim `aud`) of a request that a user has signed. It names
// the cluster, so that the signature is valid in one cluster only. An audience has three parts, of
// which the two tags are short hashes:
//
//   5f1c0a9be2d47733.9d2f01c4.7be0a1f3        its id · a tag of its name · a tag of its secret
//
// The id alone is not enough. Several clusters may have the stored id `none`, and a cluster that
// was started on the backups of another has the same id as that one. A tag may be empty, because a
// name or a secret is rolled out node by node.
import { scryptSync } from 'node:crypto'
import { sha256 } from '@halley/model'
import type { StoredCluster } from '@halley/network'

interface Settings {
  readonly name?: string
  readonly secrets: readonly string[]
  readonly secretOptional: boolean
}

export class Audience {
  /** The cluster's current id, and its former ones, as this node has stored them. */
  kept: Pick<StoredCluster, 'id' | 'former'> = { former: [] }
  readonly #name: string
  readonly #secrets: readonly string[]
  readonly #isSecretRequired: boolean
  #secretTags: readonly string[] | undefined

  constructor({ name, secrets, secretOptional }: Settings) {
    this.#name = name === undefined ? '' : sha256(name).slice(0, 8)
    this.#secrets = secrets
    this.#isSecretRequired = secrets.length > 0 && !secretOptional
  }

  /**
   * The audiences that clients should sign for. Every node that this one admits accepts one of
   * them. Empty while the cluster has no id.
   */
  get names(): string[] {
    const { id } = this.kept
    const tags = this.#isSecretRequired ? this.#tags : ['']
    return id === undefined ? [] : tags.map((tag) => `${id}.${this.#name}.${tag}`)
  }

  /** Whether `audience` names this cluster. The cluster's id without tags is accepted too. */
  includes(audience: string): boolean {
    const [id = '', name = '', tag = ''] = audience.split('.')
    return (
      (id === this.kept.id || this.kept.former.includes(id)) &&
      (name === '' || this.#name === '' || name === this.#name) &&
      (tag === '' || this.#tags.includes(tag))
    )
  }

  /**
   * Clients see the tags, so guessing a secret from one has to be slow. Each takes about 50 ms, so
   * they are computed on demand and not at the start.
   */
  get #tags(): readonly string[] {
    this.#secretTags ??= this.#secrets.map((secret) =>
      scryptSync(secret, 'audience of a halley cluster', 4).toString('hex')
    )
    return this.#secretTags
  }
}
