// The field that chooses a cover or a logo: a stored picture, a new upload, or a web address.

import { api, errorText } from "../../lib/api.js";
import { fill, h, setText } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { isOwner } from "../../lib/session.js";
import { button } from "../../lib/ui.js";
import { filePath, isPicture } from "./upload.js";

const ADDRESS = "address";
/** The node enforces this limit. Checking it here saves an upload that would fail. */
const COVER_BYTES_MAX = 2 << 20;

/**
 * Stores a picture under a name that no other file has, because other mounts may use those files.
 * @param {File} file
 */
async function upload(file) {
  if (!isPicture(file.name)) throw new Error("The picture must be a PNG, JPEG or WebP file.");
  if (file.size > COVER_BYTES_MAX)
    throw new Error("The picture is larger than 2 MiB. Save it as a JPEG, or make it smaller.");
  const taken = (await api.all("files")).map(stored => stored.name);
  // A stored file's name has no commas, because commas separate fallbacks.
  const wanted = file.name.replaceAll(",", "");
  let name = wanted;
  for (let number = 2; taken.includes(name); number++) name = wanted.replace(/\.\w+$/, ` ${number}$&`);
  return (await api.put(filePath(name), file)).name;
}

/**
 * The value is `file:NAME`, a URL, or null.
 * @param {Api.FileInfo[]} files
 * @param {string} hint
 * @param {{isLogo?: boolean, onChange?: (value: string | null) => void}} [options]
 */
export function coverField(files, hint, { isLogo, onChange } = {}) {
  const words = isLogo
    ? { label: "Logo", name: "station_logo", noun: "logo" }
    : { label: "Cover", name: "cover", noun: "picture" };
  const names = files.map(file => file.name).filter(isPicture);
  const choice = select(words.name, []);
  const address = input(`${words.name}_address`, {
    inputmode: "url",
    placeholder: "https://example.org/cover.jpg",
    "aria-label": `Web address of the ${words.noun}`,
  });
  const chooser = h("input", { type: "file", accept: ".png,.jpg,.jpeg,.webp", hidden: true });
  const result = h("span", { class: "small", role: "status" });
  const read = () => (choice.value === ADDRESS ? address.value.trim() : choice.value) || null;
  const showAddress = () => {
    address.hidden = choice.value !== ADDRESS;
    onChange?.(read());
  };
  address.addEventListener("input", showAddress);
  /** @param {string | null | undefined} value */
  function write(value) {
    const name = value?.startsWith("file:") ? value.slice("file:".length) : "";
    if (name && !names.includes(name)) names.push(name);
    const choices = [["", "None"], ...names.map(file => [`file:${file}`, file]), [ADDRESS, "A web address…"]];
    fill(choice, [...select("cover", choices).options]);
    choice.value = value && !name ? ADDRESS : (value ?? "");
    address.value = name ? "" : (value ?? "");
    showAddress();
  }
  choice.addEventListener("change", showAddress);
  chooser.addEventListener("change", async () => {
    const file = chooser.files?.[0];
    if (!file) return;
    setText(result, "Uploading…");
    // The form cannot be saved until the picture has arrived.
    choice.setCustomValidity("Wait until the picture is uploaded.");
    try {
      write(`file:${await upload(file)}`);
      setText(result, "Uploaded.");
    } catch (error) {
      setText(result, errorText(error));
    }
    choice.setCustomValidity("");
    chooser.value = "";
  });
  write(null);
  const element = field(words.label, choice, { hint: isOwner() ? hint : `${hint} An owner can upload more pictures.` });
  choice.after(
    address,
    isOwner()
      ? h(
          "div",
          { class: "row" },
          button(`Upload a ${words.noun}`, () => chooser.click(), { small: true, icon: "upload" }),
          result,
          chooser,
        )
      : "",
  );
  return { element, write, read };
}
