import{C as a}from"./index-CmAUb32R.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
