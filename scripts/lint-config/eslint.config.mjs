import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { languageOptions: { globals: globals.browser } },
  // Files in a folder named "web" are served to browsers, which lack Node's globals.
  { ignores: ["**/web/**"], languageOptions: { globals: globals.node } },
];
