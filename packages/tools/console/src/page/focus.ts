// Keeps the keyboard's focus where the user was. When the focused element disappears, a browser
// drops the focus to the page's body. Here it goes to the nearest element around it that is still
// shown, or from a dialog to the button that opened it.

/**
 * The candidates for the focus, the best first: the focused element and its ancestors. If the
 * element is in a dialog, its ancestors within the dialog are followed by the button that opened
 * the dialog, and that button's ancestors.
 */
let trail: readonly HTMLElement[] = []

export function keepFocusWithin(root: HTMLElement): void {
  root.addEventListener('focusin', ({ target }) => {
    const ancestors = ancestorsOf(target as HTMLElement)
    const inDialog = ancestors.filter(isInDialog)
    trail =
      inDialog.length === 0 ? ancestors : [...inDialog, ...trail.filter((one) => !isInDialog(one))]
  })
  // A click on the background takes the focus away on purpose.
  addEventListener('pointerdown', () => {
    if (root.querySelector('dialog') === null) trail = []
  })
  // Changes of `class` are observed too, because on a narrow screen such a change hides the list of
  // keys.
  const changes = { subtree: true, childList: true, attributeFilter: ['class'] }
  new MutationObserver(restoreFocus).observe(root, changes)
}

function ancestorsOf(element: HTMLElement | null): HTMLElement[] {
  return element === null ? [] : [element, ...ancestorsOf(element.parentElement)]
}

function isInDialog(element: HTMLElement): boolean {
  return element.closest('dialog') !== null
}

function restoreFocus(): void {
  const nearest = trail.find((element) => element.checkVisibility())
  if (nearest === undefined || nearest === trail[0]) return
  // If an object has been chosen, the focus goes to its page, and not to the long list of keys in
  // front of it.
  const target = nearest.querySelector<HTMLElement>('.chosen > .detail') ?? nearest
  if (target.tabIndex < 0) {
    target.tabIndex = -1
    target.addEventListener('blur', () => target.removeAttribute('tabindex'), { once: true })
  }
  target.focus({ preventScroll: true })
}
