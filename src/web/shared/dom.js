// Construction of elements. A string always becomes a text node, so no data is ever parsed as
// markup; the Content-Security-Policy also forbids every API that would parse it.

/** @typedef {Node | string | null | undefined | false} Child Anything falsy is left out. */
/** @typedef {"good" | "warn" | "bad" | "info" | "plain"} Tone A colour class of base.css. */

/**
 * @template {Element} E
 * @param {E} element
 * @param {Record<string, string>} attributes
 * @param {Child[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    element.setAttribute(name, value);
  }
  for (const child of children) {
    if (child) element.append(child);
  }
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Record<string, string>} attributes
 * @param {Child[]} children
 */
export function el(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/**
 * @param {keyof SVGElementTagNameMap} tag
 * @param {Record<string, string>} attributes
 * @param {Child[]} children
 */
export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * @template {Element} E
 * @param {string} id
 * @param {new () => E} type
 * @returns {E}
 */
export function byId(id, type) {
  const element = document.getElementById(id);
  if (!(element instanceof type)) throw new Error(`the page lacks the element ${id}`);
  return element;
}

/**
 * Replaces only the children that differ, so that a refresh keeps the focus and the selection, and
 * a screen reader does not repeat itself.
 * @param {Element} parent
 * @param {(Element | null | undefined | false)[]} children
 */
export function update(parent, children) {
  const wanted = children.flatMap((child) => (child ? [child] : []));
  wanted.forEach((child, index) => {
    const shown = parent.children[index];
    if (!shown) parent.append(child);
    else if (!shown.isEqualNode(child)) shown.replaceWith(child);
  });
  while (parent.children.length > wanted.length) parent.lastElementChild?.remove();
}
